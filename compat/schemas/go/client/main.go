// Confluent's Go client and serializers, unchanged: reads the records of Python, and then its own.
package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/types/known/apipb"
)

type Order struct {
	Item string `avro:"item" json:"item"`
}

func must[T any](value T, err error) T {
	expect(err == nil, err)
	return value
}

func expect(holds bool, found any) {
	if !holds {
		log.Panic(found)
	}
}

func client() schemaregistry.Client {
	config := schemaregistry.NewConfig(os.Args[1])
	config.RequestTimeoutMs = 120000
	return must(schemaregistry.NewClient(config))
}

func readsTea(deserializer serde.Deserializer, topic string, data []byte) {
	var order Order
	err := deserializer.DeserializeInto(topic, data, &order)
	expect(err == nil && order.Item == "green tea", fmt.Sprint(topic, order, err))
}

func main() {
	var python map[string]string
	must(0, json.NewDecoder(os.Stdin).Decode(&python))
	tea := &Order{"green tea"}

	avroReader := must(avrov2.NewDeserializer(client(), serde.ValueSerde, avrov2.NewDeserializerConfig()))
	avroWriter := must(avrov2.NewSerializer(client(), serde.ValueSerde, avrov2.NewSerializerConfig()))
	readsTea(avroReader, "avro", must(hex.DecodeString(python["avro"])))
	readsTea(avroReader, "go-avro", must(avroWriter.Serialize("go-avro", tea)))

	jsonReader := must(jsonschema.NewDeserializer(client(), serde.ValueSerde, jsonschema.NewDeserializerConfig()))
	jsonWriter := must(jsonschema.NewSerializer(client(), serde.ValueSerde, jsonschema.NewSerializerConfig()))
	readsTea(jsonReader, "json", must(hex.DecodeString(python["json"])))
	readsTea(jsonReader, "go-json", must(jsonWriter.Serialize("go-json", tea)))

	protobufReader := must(protobuf.NewDeserializer(client(), serde.ValueSerde, protobuf.NewDeserializerConfig()))
	protobufWriter := must(protobuf.NewSerializer(client(), serde.ValueSerde, protobuf.NewSerializerConfig()))
	var method apipb.Method
	data := must(protobufWriter.Serialize("go-protobuf", &apipb.Method{Name: "green tea"}))
	must(0, protobufReader.DeserializeInto("go-protobuf", data, &method))
	expect(method.Name == "green tea", method.Name)

	id := must(client().Register("go", schemaregistry.SchemaInfo{Schema: `"long"`}, false))
	expect(must(client().GetLatestSchemaMetadata("go")).ID == id, id)
	expect(!must(client().TestCompatibility("go", 1, schemaregistry.SchemaInfo{Schema: `"int"`})), "int reads long")
	fmt.Println("Go: the client and the serializers work")
}
