// Runs with sarama 1.26 and 1.38. The contract is in ../README.md.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Shopify/sarama"
)

var (
	addresses = []string{os.Getenv("ADDRESS")}
	config    = sarama.NewConfig()
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	sarama.Logger = log.Default()
	if pin := os.Getenv("PIN"); pin != "" {
		config.Version = must(sarama.ParseKafkaVersion(pin))
	}
	config.Net.SASL.Enable = os.Getenv("MECHANISM") != ""
	config.Net.SASL.User = "admin"
	config.Net.SASL.Password = "secret"
	switch os.Args[1] {
	case "produce":
		produce(os.Args[2], os.Args[3])
	case "consume":
		consume(os.Args[2], os.Args[3], must(strconv.Atoi(os.Args[4])))
	default:
		administer(os.Args[1], os.Args[2])
	}
}

func encoder(field string) sarama.Encoder {
	if field == "-" {
		return nil
	}
	return sarama.StringEncoder(field)
}

func text(field []byte) string {
	if field == nil {
		return "-"
	}
	return string(field)
}

func produce(topic, codec string) {
	config.Producer.Return.Successes = true
	config.Producer.Compression = sarama.CompressionCodec(slices.Index([]string{"none", "gzip", "snappy", "lz4"}, codec))
	var messages []*sarama.ProducerMessage
	for line := range strings.Lines(string(must(io.ReadAll(os.Stdin)))) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		timestamp := time.UnixMilli(1_700_000_000_000 + int64(len(messages)))
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: encoder(key), Value: encoder(value), Timestamp: timestamp})
	}
	check(must(sarama.NewSyncProducer(addresses, config)).SendMessages(messages))
}

// show prints count messages, and returns the offset to commit.
func show(messages <-chan *sarama.ConsumerMessage, count int) (next int64) {
	for range count {
		message := <-messages
		fmt.Printf("%d\t%d\t%s\t%s\n", message.Offset, max(message.Timestamp.UnixMilli(), -1), text(message.Key), text(message.Value))
		next = message.Offset + 1
	}
	return next
}

type member struct{ count int }

func (member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (member) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (m member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	session.MarkOffset(claim.Topic(), 0, show(claim.Messages(), m.count), "")
	return nil
}

func consume(topic, group string, count int) {
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	client := must(sarama.NewClient(addresses, config))
	if config.Version.IsAtLeast(sarama.V0_10_2_0) {
		consumer := must(sarama.NewConsumerGroupFromClient(group, client))
		check(consumer.Consume(context.Background(), []string{topic}, member{count}))
		check(consumer.Close())
		return
	}
	// With an older version, sarama commits without joining the group.
	manager := must(sarama.NewOffsetManagerFromClient(group, client))
	offsets := must(manager.ManagePartition(topic, 0))
	start, _ := offsets.NextOffset()
	partition := must(must(sarama.NewConsumerFromClient(client)).ConsumePartition(topic, 0, start))
	offsets.MarkOffset(show(partition.Messages(), count), "")
	check(manager.Close())
}

func administer(command, topic string) {
	admin := must(sarama.NewClusterAdmin(addresses, config))
	switch command {
	case "create":
		check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	case "delete":
		check(admin.DeleteTopic(topic))
	case "config":
		fmt.Println(*must(admin.ListTopics())[topic].ConfigEntries["segment.ms"])
	case "acls":
		filter := sarama.AclFilter{
			ResourceType:              sarama.AclResourceAny,
			ResourcePatternTypeFilter: sarama.AclPatternAny,
			Operation:                 sarama.AclOperationAny,
			PermissionType:            sarama.AclPermissionAny,
		}
		for _, resource := range must(admin.ListAcls(filter)) {
			fmt.Println(resource.Acls[0].Principal)
		}
	case "log-dirs":
		fmt.Println(must(admin.DescribeLogDirs([]int32{1}))[1][0].Path)
	}
}
