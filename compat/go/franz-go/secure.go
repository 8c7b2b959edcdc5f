package main

import (
	"time"

	"barnabas/compat/contract"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func secureClient(test contract.SecureCase, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(test.Servers...), kgo.DialTLSConfig(test.TLS))
	switch test.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: test.User, Pass: test.Secret}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: test.User, Pass: test.Secret}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: test.User, Pass: test.Secret}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: test.Secret}.AsMechanism()))
	}
	return kgo.NewClient(options...)
}

func produceAndConsume(test contract.SecureCase) error {
	ctx, cancel := deadline()
	defer cancel()
	producer, err := secureClient(test, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := producer.Ping(ctx); err != nil {
		return err
	}
	for partition := range int32(contract.Partitions) {
		record := &kgo.Record{Topic: test.Topic, Partition: partition, Value: []byte(test.Name)}
		if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
	}
	consumer, err := secureClient(test, kgo.ConsumerGroup(test.Group), kgo.ConsumeTopics(test.Topic), kgo.FetchMaxWait(50*time.Millisecond))
	if err != nil {
		return err
	}
	defer consumer.Close()
	for found := 0; found < contract.Partitions; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if string(record.Value) == test.Name {
				found++
			}
		}
	}
	return consumer.CommitUncommittedOffsets(ctx)
}
