package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"barnabas/compat/contract"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

// Sarama leaves the messages of SCRAM to the application.
type scramClient struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (s *scramClient) Begin(user, password, authorizationID string) error {
	client, err := s.hash.NewClient(user, password, authorizationID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

type fixedToken string

func (t fixedToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

func secureConfig(test contract.SecureCase) *sarama.Config {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = true, test.TLS
	login := &config.Net.SASL
	login.Enable, login.Mechanism = test.Mechanism != "SSL", sarama.SASLMechanism(test.Mechanism)
	login.User, login.Password, login.TokenProvider = test.User, test.Secret, fixedToken(test.Secret)
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[test.Mechanism]
	login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: hash} }
	config.Producer.Return.Successes, config.Producer.Partitioner = true, sarama.NewManualPartitioner
	config.Consumer.Offsets.Initial, config.Consumer.MaxWaitTime = sarama.OffsetOldest, 100*time.Millisecond
	config.Consumer.Group.Rebalance.Retry.Backoff = 200 * time.Millisecond
	return config
}

// Counts the records of a case, and calls done when all have come.
type counter struct {
	name  string
	found atomic.Int32
	done  func()
}

func (*counter) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*counter) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *counter) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		if string(message.Value) == c.name && c.found.Add(1) == contract.Partitions {
			c.done()
		}
	}
	return nil
}

func produceAndConsume(test contract.SecureCase) error {
	producer, err := sarama.NewSyncProducer(test.Servers, secureConfig(test))
	if err != nil {
		return err
	}
	defer producer.Close()
	for partition := range int32(contract.Partitions) {
		message := &sarama.ProducerMessage{Topic: test.Topic, Partition: partition, Value: sarama.StringEncoder(test.Name)}
		if _, _, err := producer.SendMessage(message); err != nil {
			return err
		}
	}
	group, err := sarama.NewConsumerGroup(test.Servers, test.Group, secureConfig(test))
	if err != nil {
		return err
	}
	defer group.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	records := &counter{name: test.Name, done: cancel}
	err = group.Consume(ctx, []string{test.Topic}, records)
	if records.found.Load() < contract.Partitions {
		return errors.Join(errors.New("records are missing"), err)
	}
	return nil
}
