package main

import (
	"context"
	"errors"
	"time"

	"barnabas/compat/contract"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transactional is also a member of the group, because franz-go commits only offsets of records that it has polled.
type transactional struct {
	session *kgo.GroupTransactSession
	topic   string
	polled  bool
}

func (f franz) Transactional(topic string) (contract.Transactional, error) {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(contract.Servers(f.bootstrap)...), kgo.TransactionalID(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumerGroup(topic), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(50*time.Millisecond))
	return &transactional{session: session, topic: topic}, err
}

func (t *transactional) Write(value string) error {
	ctx, cancel := deadline()
	defer cancel()
	t.polled = false
	err := t.session.Begin()
	for p := int32(0); p < contract.Partitions && err == nil; p++ {
		err = t.session.ProduceSync(ctx, &kgo.Record{Topic: t.topic, Partition: p, Value: []byte(value)}).FirstErr()
	}
	return err
}

func (t *transactional) SendOffset(partition int32) error {
	ctx, cancel := deadline()
	defer cancel()
	client := t.session.Client()
	client.PauseFetchPartitions(map[string][]int32{t.topic: {0, 1, 2}})
	client.ResumeFetchPartitions(map[string][]int32{t.topic: {partition}})
	client.AddConsumeTopics(t.topic)
	for !t.polled {
		fetches := t.session.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil {
			return err
		}
		t.polled = !fetches.Empty()
	}
	return nil
}

func (t *transactional) End(commit bool) error {
	if !t.polled {
		return t.session.Client().EndTransaction(context.Background(), kgo.TransactionEndTry(commit))
	}
	committed, err := t.session.End(context.Background(), kgo.TransactionEndTry(commit))
	if err == nil && committed != commit {
		return errors.New("the session aborted the transaction")
	}
	return err
}

func (f franz) ReadCommitted(topic string, partition int32, isLast func([]byte) bool) error {
	client, err := f.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := deadline()
	defer cancel()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if isLast(record.Value) {
				return nil
			}
		}
	}
}
