package main

import (
	"errors"
	"time"

	"barnabas/compat/contract"

	"github.com/IBM/sarama"
)

type transactional struct {
	producer sarama.SyncProducer
	topic    string
}

func (c client) Transactional(topic string) (contract.Transactional, error) {
	config := config()
	config.Producer.Transaction.ID = topic
	producer, err := sarama.NewSyncProducer(c.servers(), config)
	return transactional{producer, topic}, err
}

func (t transactional) Write(value string) error {
	err := t.producer.BeginTxn()
	for p := int32(0); p < contract.Partitions && err == nil; p++ {
		_, _, err = t.producer.SendMessage(&sarama.ProducerMessage{Topic: t.topic, Partition: p, Value: sarama.StringEncoder(value)})
	}
	return err
}

func (t transactional) SendOffset(partition int32) error {
	offsets := map[string][]*sarama.PartitionOffsetMetadata{t.topic: {{Partition: partition, Offset: 1}}}
	return t.producer.AddOffsetsToTxn(offsets, t.topic)
}

func (t transactional) End(commit bool) error {
	if commit {
		return t.producer.CommitTxn()
	}
	return t.producer.AbortTxn()
}

func (c client) ReadCommitted(topic string, partition int32, isLast func([]byte) bool) error {
	config := config()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	consumer, err := sarama.NewConsumer(c.servers(), config)
	if err != nil {
		return err
	}
	defer consumer.Close()
	records, err := consumer.ConsumePartition(topic, partition, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer records.Close()
	for {
		select {
		case m := <-records.Messages():
			if isLast(m.Value) {
				return nil
			}
		case err := <-records.Errors():
			return err
		case <-time.After(time.Minute):
			return errors.New("no record for a minute")
		}
	}
}
