package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// stalledAfter is how long a reader may get no record before its load fails.
const stalledAfter = time.Minute

// historyReader fetches with the default limits of Java's consumer, one request at a time. It does not decode the
// records, so that the broker is the bottleneck.
type historyReader struct {
	connection net.Conn
	topic      string
	buffer     []byte
	// offsets has the position in each partition that is not read to its end yet.
	offsets map[int32]int64
}

// next fetches until a response has records. It returns the size of their complete batches.
func (h *historyReader) next() (int64, error) {
	_ = h.connection.SetDeadline(time.Now().Add(stalledAfter))
	for {
		if bytes, err := h.fetch(); bytes > 0 || err != nil {
			return bytes, err
		}
	}
}

func (h *historyReader) fetch() (int64, error) {
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.ReplicaID, request.SessionEpoch = 11, -1, -1
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = 500, 1, 50<<20
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = h.topic
	for partition, offset := range h.offsets {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = partition, offset, 1<<20
		topic.Partitions = append(topic.Partitions, part)
	}
	request.Topics = append(request.Topics, topic)
	answer, err := exchange(h.connection, frame(request), &h.buffer)
	if err != nil {
		return 0, err
	}
	response := kmsg.NewPtrFetchResponse()
	response.Version = 11
	if err := response.ReadFrom(answer[4:]); err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return 0, err
	}
	var total int64
	for _, part := range response.Topics[0].Partitions {
		if err := kerr.ErrorForCode(part.ErrorCode); err != nil {
			return 0, fmt.Errorf("partition %d at offset %d: %w", part.Partition, h.offsets[part.Partition], err)
		}
		next, bytes := completeBatches(part.RecordBatches)
		if bytes == 0 {
			continue
		}
		total += int64(bytes)
		h.offsets[part.Partition] = next
		if next >= part.HighWatermark {
			delete(h.offsets, part.Partition)
		}
	}
	return total, nil
}

// catchUp reads all partitions from offset 0 to their ends.
func catchUp(s settings) (result, error) {
	return readHistory(s, func(h *historyReader, _ float64) bool { return len(h.offsets) == 0 })
}

// catchUpAgain does the same again and again, for s.seconds.
func catchUpAgain(s settings) (result, error) {
	return readHistory(s, func(_ *historyReader, seconds float64) bool { return seconds > s.seconds })
}

func readHistory(s settings, isDone func(h *historyReader, seconds float64) bool) (result, error) {
	connection, err := net.Dial("tcp", s.bootstrap)
	if err != nil {
		return result{}, err
	}
	defer connection.Close()
	reader := &historyReader{connection: connection, topic: s.topic, offsets: map[int32]int64{}}
	var r result
	for start := time.Now(); r.Count == 0 || !isDone(reader, r.Seconds); r.Seconds = since(start) {
		if len(reader.offsets) == 0 {
			for partition := range int32(s.partitions) {
				reader.offsets[partition] = 0
			}
		}
		bytes, err := reader.next()
		if err != nil {
			return r, err
		}
		r.Bytes += bytes
		r.Count++
	}
	return r, nil
}

// firstBytes measures, for one partition after another, the time until the first records from offset 0 have arrived.
func firstBytes(s settings) (result, error) {
	connection, err := net.Dial("tcp", s.bootstrap)
	if err != nil {
		return result{}, err
	}
	defer connection.Close()
	reader := &historyReader{connection: connection, topic: s.topic}
	var latencies []time.Duration
	for partition := range int32(s.partitions) {
		reader.offsets = map[int32]int64{partition: 0}
		start := time.Now()
		if _, err := reader.next(); err != nil {
			return result{}, err
		}
		latencies = append(latencies, time.Since(start))
		// A broker that reads ahead finishes that before the next measurement.
		time.Sleep(200 * time.Millisecond)
	}
	r := result{Count: int64(len(latencies))}
	r.percentiles(latencies)
	return r, nil
}

// remoteSegments declares each of the first s.count offsets of partition 0 to be an uploaded segment. No object exists,
// since real uploads of so many segments would take hours. `__remote_log_metadata` must have one partition.
func remoteSegments(s settings) (result, error) {
	c, err := client(s, kgo.DefaultProduceTopic("__remote_log_metadata"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(64<<10), kgo.MaxBufferedRecords(2000))
	if err != nil {
		return result{}, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	topics, err := kadm.NewClient(c).ListTopics(ctx, s.topic)
	if err != nil {
		return result{}, err
	}
	topic := topics[s.topic]
	if topic.Err != nil {
		return result{}, topic.Err
	}
	var failed atomic.Pointer[error]
	for offset := range uint64(s.count) {
		for _, value := range segmentRecords(topic, offset) {
			c.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
				if err != nil {
					failed.Store(&err)
				}
			})
		}
	}
	if err := c.Flush(ctx); err != nil {
		return result{}, err
	}
	if err := failed.Load(); err != nil {
		return result{}, *err
	}
	return result{Count: int64(s.count)}, nil
}

// segmentRecords returns the values that start and finish the upload of a segment with one offset. Their schemas are in
// crates/wire/protocol/schemas/remote_log.
func segmentRecords(topic kadm.TopicDetail, offset uint64) [2][]byte {
	const broker, size, null, noTags, copyStarted, copyFinished = 1, 1 << 20, 0, 0, 0, 1
	now := uint64(time.Now().UnixMilli())
	encode := func(fields ...any) (bytes []byte) {
		for _, field := range fields {
			bytes, _ = binary.Append(bytes, binary.BigEndian, field)
		}
		return bytes
	}
	partition := encode(uint8(len(topic.Topic)+1), []byte(topic.Topic), topic.ID[:], int32(0), uint8(noTags))
	id := encode(partition, uint64(1), offset, uint8(noTags))
	epochs := encode(uint8(2), topic.Partitions[0].LeaderEpoch, offset, uint8(noTags))
	return [2][]byte{
		encode([]byte{1, 0, 0}, id, offset, offset, int32(broker), now, now, epochs, int32(size), []byte{null, copyStarted, noTags}),
		encode([]byte{1, 1, 0}, id, int32(broker), now, []byte{null, copyFinished, noTags}),
	}
}
