package main

import (
	"bytes"
	"fmt"
	"math/rand"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const eventsPerBatch = 128

var codecs = map[string]kgo.CompressionCodec{"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// event returns a page view as JSON of about 500 bytes, with the usual mix of repeated and random text.
func event(random *rand.Rand) []byte {
	pick := func(words ...string) string { return words[random.Intn(len(words))] }
	return fmt.Appendf(nil,
		`{"id":"%016x%016x","time":"2026-03-14T%02d:%02d:%02d.%03dZ","type":"%s","user":{"id":%d,"session":"%016x",`+
			`"country":"%s","plan":"%s"},"page":{"url":"https://shop.example.com/%s/%d","referrer":"https://%s.example.org/"},`+
			`"device":{"agent":"Mozilla/5.0 (%s) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/%d.0.0.0",`+
			`"width":%d,"address":"10.%d.%d.%d"},"cart":{"items":%d,"total":%.2f,"currency":"%s"},"load_ms":%d}`,
		random.Uint64(), random.Uint64(), random.Intn(24), random.Intn(60), random.Intn(60), random.Intn(1000),
		pick("page_view", "click", "add_to_cart", "search"), random.Intn(10_000_000), random.Uint64(),
		pick("DE", "US", "BR", "IN", "JP"), pick("free", "plus", "business"),
		pick("products", "categories", "reviews"), random.Intn(100_000), pick("search", "mail", "news"),
		pick("Windows NT 10.0; Win64; x64", "X11; Linux x86_64", "Linux; Android 15"), 120+random.Intn(20),
		320+random.Intn(2000), random.Intn(256), random.Intn(256), random.Intn(256),
		random.Intn(9), random.Float64()*500, pick("EUR", "USD"), random.Intn(3000))
}

// compressedBatch returns a batch of events, and the size of their values.
func compressedBatch(random *rand.Rand, compressor kgo.Compressor) ([]byte, int) {
	var records []byte
	size := 0
	for index := range int32(eventsPerBatch) {
		value := event(random)
		size += len(value)
		records = appendRecord(records, kmsg.Record{OffsetDelta: index, Value: value})
	}
	packed, codec := compressor.Compress(new(bytes.Buffer), records)
	return batchOf(packed, eventsPerBatch, int16(codec)), size
}

// compressed sends prepared requests with one compressed batch for each partition, until s.bytes bytes of events are
// acknowledged.
func compressed(s settings) (result, error) {
	compressor, err := kgo.DefaultCompressor(codecs[s.codec])
	if err != nil {
		return result{}, err
	}
	random := rand.New(rand.NewSource(1))
	requests := make([][]byte, 16)
	total := 0
	for at := range requests {
		batches := make([][]byte, s.partitions)
		for partition := range batches {
			var size int
			batches[partition], size = compressedBatch(random, compressor)
			total += size
		}
		requests[at] = produceFrameOfBatches(s, 0, batches)
	}
	rounds := max(s.bytes/int64(total*s.connections), 1)
	start := time.Now()
	err = inParallel(s, func(int) error { return repeat(s, requests, rounds) })
	return result{Bytes: rounds * int64(total*s.connections), Seconds: since(start)}, err
}

func repeat(s settings, requests [][]byte, rounds int64) error {
	connection, err := net.Dial("tcp", s.bootstrap)
	if err != nil {
		return err
	}
	defer connection.Close()
	var buffer []byte
	for range rounds {
		for _, request := range requests {
			answer, err := exchange(connection, request, &buffer)
			if err == nil {
				err = produced(answer)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func appendRecord(records []byte, record kmsg.Record) []byte {
	// A record begins with the length of what follows. This length is still 0 here, and takes one byte.
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	return record.AppendTo(records)
}
