package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// rabbitTasks runs tasks through a new durable queue of RabbitMQ. The messages are persistent and confirmed. Each
// consumer has its own connection, holds at most s.take messages, and acknowledges each one.
func rabbitTasks(s settings) (result, error) {
	name := fmt.Sprintf("tasks-%d", os.Getpid())
	producer := rabbitChannel(s)
	_, err := producer.QueueDeclare(name, true, false, false, false, nil)
	must(err)
	must(producer.Confirm(false))
	confirmations := producer.NotifyPublish(make(chan amqp.Confirmation, window))
	go func() {
		for confirmation := range confirmations {
			if !confirmation.Ack {
				must(errors.New("RabbitMQ has refused a message"))
			}
		}
	}()
	var consumers []func(func([]byte))
	for range s.connections {
		channel := rabbitChannel(s)
		must(channel.Qos(s.take, 0, false))
		deliveries, err := channel.Consume(name, "", false, false, false, false, nil)
		must(err)
		consumers = append(consumers, func(handle func([]byte)) {
			for delivery := range deliveries {
				must(delivery.Ack(false))
				handle(delivery.Body)
			}
			must(errors.New("RabbitMQ has closed a connection"))
		})
	}
	return tasks(s, func(value []byte) {
		must(producer.Publish("", name, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: value}))
	}, consumers)
}

// rabbitChannel opens a connection. It waits while the node starts.
func rabbitChannel(s settings) *amqp.Channel {
	for end := time.Now().Add(4 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		connection, err := amqp.Dial("amqp://guest:guest@" + s.bootstrap)
		if err == nil {
			channel, err := connection.Channel()
			must(err)
			return channel
		}
		if time.Now().After(end) {
			must(err)
		}
	}
}
