package main

import (
	"errors"
	"time"

	"barnabas/compat/contract"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

func mechanism(test contract.SecureCase) (sasl.Mechanism, error) {
	switch test.Mechanism {
	case "SSL":
		return nil, nil
	case "PLAIN":
		return plain.Mechanism{Username: test.User, Password: test.Secret}, nil
	case "SCRAM-SHA-256":
		return scram.Mechanism(scram.SHA256, test.User, test.Secret)
	case "SCRAM-SHA-512":
		return scram.Mechanism(scram.SHA512, test.User, test.Secret)
	}
	return nil, errors.ErrUnsupported
}

func produceAndConsume(test contract.SecureCase) error {
	login, err := mechanism(test)
	if err != nil {
		return err
	}
	ctx, cancel := deadline()
	defer cancel()
	transport := &kafka.Transport{TLS: test.TLS, SASL: login, MetadataTopics: []string{test.Topic}}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{
		Addr: kafka.TCP(test.Servers...), Topic: test.Topic, Transport: transport, Balancer: &kafka.RoundRobin{},
		BatchSize: 1, RequiredAcks: kafka.RequireAll,
	}
	defer writer.Close()
	for range contract.Partitions {
		if err := writer.WriteMessages(ctx, kafka.Message{Value: []byte(test.Name)}); err != nil {
			return err
		}
	}
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: test.Servers, Topic: test.Topic, GroupID: test.Group, MaxWait: 500 * time.Millisecond,
		Dialer: &kafka.Dialer{TLS: test.TLS, SASLMechanism: login}, MaxAttempts: 1, JoinGroupBackoff: 200 * time.Millisecond,
	})
	defer reader.Close()
	for found := 0; found < contract.Partitions; {
		message, err := reader.ReadMessage(ctx)
		if err != nil {
			return err
		}
		if string(message.Value) == test.Name {
			found++
		}
	}
	return nil
}
