package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// abortedName is the producer's name in the records of a transaction that is meant to be aborted.
const abortedName = "aborted"

// transact runs transactions until the input ends. After an error another producer takes over the transactional id,
// which ends the open transaction.
func transact(bootstrap []string, name, topic string, partitions int, stop <-chan struct{}) error {
	sequence := 0
	for {
		client, err := connect(bootstrap, kgo.TransactionalID(name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return err
		}
		for err == nil {
			err = transactOnce(client, name, partitions, &sequence)
			if err == nil && isClosed(stop) {
				client.Close()
				return nil
			}
		}
		fmt.Fprintln(os.Stderr, now(), short(err))
		client.Close()
		time.Sleep(tick)
	}
}

// transactOnce runs one transaction, and aborts it with a chance of a third. Some last for seconds, so that their
// records and their marker are in different segments.
func transactOnce(client *kgo.Client, name string, partitions int, sequence *int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	commits := rand.Intn(3) > 0
	if !commits {
		name = abortedName
	}
	rounds := 1 + rand.Intn(5)
	if rand.Intn(10) == 0 {
		rounds = 1 + rand.Intn(100)
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	first := *sequence
	var all []*kgo.Record
	for range rounds {
		var records []*kgo.Record
		for partition := range partitions {
			value := fmt.Sprintf("%s|%d|%s", name, *sequence, padding)
			records = append(records, &kgo.Record{Partition: int32(partition), Value: []byte(value)})
			*sequence++
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		all = append(all, records...)
		time.Sleep(2 * tick)
	}
	if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commits)); err != nil || !commits {
		return err
	}
	for at, record := range all {
		say("A\t%d\t%s\t%d\t%d\t%d", now(), name, record.Partition, first+at, record.Offset)
	}
	flush()
	return nil
}

func isClosed(stop <-chan struct{}) bool {
	select {
	case <-stop:
		return true
	default:
		return false
	}
}
