package main

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The loads in this file use consumer groups of KIP-848 on a single node. Their members fetch no records.

// line is a connection that waits while the node starts or loads its groups.
type line struct {
	net.Conn
	buffer []byte
}

func dial(s settings) (*line, error) {
	end := time.Now().Add(time.Duration(s.seconds) * time.Second)
	for {
		connection, err := net.Dial("tcp", s.bootstrap)
		if err == nil {
			return &line{Conn: connection}, connection.SetDeadline(end)
		}
		if time.Now().After(end) {
			return nil, err
		}
		time.Sleep(time.Millisecond)
	}
}

// ask sends a request of a flexible version, and repeats it while its error is temporary.
func ask[R kmsg.Response](l *line, request kmsg.Request, errorCode func(R) int16) (R, error) {
	for {
		response := request.ResponseKind().(R)
		answer, err := exchange(l, frame(request), &l.buffer)
		if err == nil {
			err = response.ReadFrom(answer[5:])
		}
		if err == nil {
			err = kerr.ErrorForCode(errorCode(response))
		}
		if !kerr.IsRetriable(err) {
			return response, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// consumer is a member of a group. As a real client does, it sends only the fields that have changed.
type consumer struct {
	*line
	next       kmsg.ConsumerGroupHeartbeatRequest
	partitions int
}

func newConsumer(l *line, topic, group string, number int) *consumer {
	join := kmsg.NewConsumerGroupHeartbeatRequest()
	join.Version, join.Group, join.MemberID = 1, group, fmt.Sprintf("member-%015d", number)
	join.RebalanceTimeoutMillis, join.SubscribedTopicNames = 300_000, []string{topic}
	join.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return &consumer{line: l, next: join}
}

// beat sends a heartbeat and returns the interval before the next one. A new assignment is confirmed at once.
func (c *consumer) beat() (time.Duration, error) {
	reply, err := ask(c.line, &c.next, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
	c.next.MemberEpoch, c.next.RebalanceTimeoutMillis, c.next.SubscribedTopicNames, c.next.Topics = reply.MemberEpoch, -1, nil, nil
	if err != nil || reply.Assignment == nil {
		return time.Duration(reply.HeartbeatIntervalMillis) * time.Millisecond, err
	}
	c.next.Topics, c.partitions = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, 0
	for _, topic := range reply.Assignment.Topics {
		c.next.Topics = append(c.next.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions})
		c.partitions += len(topic.Partitions)
	}
	return 0, nil
}

func (c *consumer) leave() error {
	c.next.MemberEpoch = -1
	_, err := c.beat()
	return err
}

// census has the epoch and the number of partitions of each member.
type census struct {
	sync.Mutex
	epochs     []int32
	partitions []int
}

// isSettled tells whether the first members have the same epoch, and share all partitions so that each has some.
func (c *census) isSettled(members, partitions int) bool {
	c.Lock()
	defer c.Unlock()
	for i := range members {
		if c.epochs[i] != c.epochs[0] || c.partitions[i] == 0 {
			return false
		}
		partitions -= c.partitions[i]
	}
	return partitions == 0
}

// attend runs one member until stop is closed.
func (c *census) attend(s settings, group string, number int, stop <-chan struct{}) error {
	l, err := dial(s)
	if err != nil {
		return err
	}
	defer l.Close()
	member := newConsumer(l, s.topic, group, number)
	for {
		interval, err := member.beat()
		if err != nil {
			return err
		}
		c.Lock()
		c.epochs[number], c.partitions[number] = member.next.MemberEpoch, member.partitions
		c.Unlock()
		select {
		case <-stop:
			return member.leave()
		case <-time.After(interval):
		}
	}
}

// consumers lets s.count members join a group, one each millisecond. When the group has settled, one member leaves.
// When it has settled again, all leave. Seconds is the time of the first settling, and Longest that of the second.
func consumers(s settings) (result, error) {
	group := fmt.Sprint("bench-consumers-", time.Now().UnixMilli())
	if err := findCoordinator(s, group); err != nil {
		return result{}, err
	}
	all := census{epochs: make([]int32, s.count), partitions: make([]int, s.count)}
	stopLast, stopOthers, ended := make(chan struct{}), make(chan struct{}), make(chan error, s.count)
	for i := range s.count {
		stop := stopOthers
		if i == s.count-1 {
			stop = stopLast
		}
		time.AfterFunc(time.Duration(i)*time.Millisecond, func() { ended <- all.attend(s, group, i, stop) })
	}
	// A member that ends during this wait has failed, at the latest when its connection's deadline has passed.
	settle := func(members int) float64 {
		start := time.Now()
		for len(ended) == 0 && !all.isSettled(members, s.partitions) {
			time.Sleep(10 * time.Millisecond)
		}
		return since(start)
	}
	r := result{Count: int64(s.count), Seconds: settle(s.count)}
	close(stopLast)
	err := <-ended
	r.Longest = settle(s.count-1) * 1e6
	close(stopOthers)
	for i := 1; i < s.count && err == nil; i++ {
		err = <-ended
	}
	return r, err
}

// eachGroup calls visit for s.count groups, spread over the connections.
func eachGroup(s settings, visit func(l *line, group string) error) (result, error) {
	start := time.Now()
	err := inParallel(s, func(i int) error {
		l, err := dial(s)
		if err != nil {
			return err
		}
		defer l.Close()
		for n := i; n < s.count && err == nil; n += s.connections {
			err = visit(l, fmt.Sprint("bench-application-", n))
		}
		return err
	})
	return result{Count: int64(s.count), Seconds: since(start)}, err
}

// groups creates groups. In each, a member joins, commits an offset for every partition, and leaves.
func groups(s settings) (result, error) {
	if err := findCoordinator(s, committer); err != nil {
		return result{}, err
	}
	return eachGroup(s, func(l *line, group string) error {
		member := newConsumer(l, s.topic, group, 0)
		if _, err := member.beat(); err != nil {
			return err
		}
		commit := commitOfAll(s)
		commit.Version, commit.Group, commit.MemberID, commit.Generation = 9, group, member.next.MemberID, member.next.MemberEpoch
		_, err := ask(l, commit, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		return errors.Join(err, member.leave())
	})
}

// groupOffsets fetches the offsets that groups has committed.
func groupOffsets(s settings) (result, error) {
	return eachGroup(s, func(l *line, group string) error {
		request := &kmsg.OffsetFetchRequest{Version: 7, Group: group}
		reply, err := ask(l, request, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
		if err == nil && (len(reply.Topics) != 1 || len(reply.Topics[0].Partitions) != s.partitions) {
			return fmt.Errorf("group %s has the offsets %v", group, reply.Topics)
		}
		return err
	})
}
