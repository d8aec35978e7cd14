package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/format/cloudevents"
	"github.com/goconsumer/consumer/format/registry"
	"github.com/goconsumer/consumer/transport/kafka"
)

// formatsFamily measures what decoding other programs' messages costs, against envelopes on one Kafka node.
func formatsFamily() family {
	const (
		envelopes, mapped, events, avro = "envelopes", "header mapping", "CloudEvents", "Avro"
		fromBody, noop                  = "body mapping", "drain noop c64"
	)
	return family{
		name: "kafka-formats", start: startKafka, probe: probeKafka, limit: envelopes,
		contenders: []contender{
			formatWorker(envelopes, "consumer.Worker on envelopes", envelopeRecord, withoutDecoder),
			formatWorker(mapped, "with the type, the id and a meta member from headers", headerRecord, withMapping(headerMapping())),
			formatWorker(fromBody, "with the same from the body, all of which the handler decodes", eventRecord, withMapping(eventMapping())),
			formatWorker(events, "on CloudEvents in binary mode", cloudEventRecord, withCloudEvents),
			formatWorker(avro, "on Avro records of four fields, with the schema from a registry", avroRecord, withRegistry),
		},
		rows: []row{{trial{Row: noop, Kind: "drain", Partitions: 8, Jobs: 400_000, Concurrency: 64}, []string{envelopes, mapped, fromBody, events, avro}}},
	}
}

// queueSetup returns the settings of a queue, and a function that frees what they use.
type queueSetup func() (config consumer.QueueConfig, free func(), err error)

func formatWorker(name, about string, record func(orderPaid) *kgo.Record, read queueSetup) contender {
	c := contender{name: name, about: about, held: heldInTopic, feeder: publishRecords(record)}
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		driver, driverErr := kafka.Open("kafka://"+urlOf(addr), kafka.Options{Group: group})
		config, free, err := read()
		err = errors.Join(driverErr, err)
		if err != nil {
			return nil, err
		}
		config.Concurrency = w.concurrency
		host := consumer.NewWorker(driver, queueOf(addr),
			consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil))), consumer.WithQueue(queueOf(addr), config))
		consumer.Handle(host, jobType, w.handle)
		return background(ctx, host.Run, func() error {
			free()
			return driver.Close(context.Background())
		}), nil
	}
	return c
}

func withoutDecoder() (consumer.QueueConfig, func(), error) {
	return consumer.QueueConfig{}, func() {}, nil
}

func envelopeRecord(p orderPaid) *kgo.Record { return &kgo.Record{Value: encodeJob(p)} }

// eventMapping reads the body of encodeEvent.
func eventMapping() *consumer.Mapping {
	return &consumer.Mapping{Type: "body.type", ID: "body.eventId", Meta: map[string]string{"tenantId": "body.tenant.id"}}
}

// encodeEvent makes another program's message with the type, id, tenant and payload of encodeJob.
func encodeEvent(p orderPaid) []byte {
	return fmt.Appendf(nil, `{"eventId":"evt_20260712153000_%012x","type":%q,"tenant":{"id":"t1"},"orderId":%d,"amount":%q,"currency":%q}`,
		p.OrderID, jobType, p.OrderID, p.Amount, p.Currency)
}

func withMapping(mapping *consumer.Mapping) queueSetup {
	return func() (consumer.QueueConfig, func(), error) {
		return consumer.QueueConfig{Mapping: mapping}, func() {}, nil
	}
}

func eventRecord(p orderPaid) *kgo.Record { return &kgo.Record{Value: encodeEvent(p)} }

func headerMapping() *consumer.Mapping {
	return &consumer.Mapping{Type: "header.event-type", ID: "header.event-id", Meta: map[string]string{"tenantId": "header.tenant"}}
}

func headerRecord(p orderPaid) *kgo.Record {
	data, _ := json.Marshal(p) // the type has nothing that JSON lacks
	return &kgo.Record{Value: data, Headers: []kgo.RecordHeader{
		{Key: "event-type", Value: []byte(jobType)},
		{Key: "event-id", Value: fmt.Appendf(nil, "evt_20260712153000_%012x", p.OrderID)},
		{Key: "tenant", Value: []byte("t1")},
	}}
}

func withCloudEvents() (consumer.QueueConfig, func(), error) {
	return consumer.QueueConfig{Decoder: cloudevents.Decoder()}, func() {}, nil
}

func cloudEventRecord(p orderPaid) *kgo.Record {
	data, _ := json.Marshal(p) // the type has nothing that JSON lacks
	return &kgo.Record{Value: data, Headers: []kgo.RecordHeader{
		{Key: "ce_specversion", Value: []byte("1.0")},
		{Key: "ce_type", Value: []byte(jobType)},
		{Key: "ce_source", Value: []byte("/shop")},
		{Key: "ce_id", Value: strconv.AppendInt(nil, int64(p.OrderID), 10)},
		{Key: "content-type", Value: []byte("application/json")},
	}}
}

const orderSchema = `{"type":"record","name":"` + jobType + `","fields":[{"name":"orderId","type":"long"},` +
	`{"name":"amount","type":"string"},{"name":"currency","type":"string"},{"name":"tenant","type":"string"}]}`

// withRegistry serves the schema itself. A worker asks for it once, so the registry's speed does not count.
func withRegistry() (consumer.QueueConfig, func(), error) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"schema": orderSchema}) // the worker reports a failure
	}))
	schemas, err := registry.New(registry.Options{URL: server.URL})
	if err != nil {
		server.Close()
		return consumer.QueueConfig{}, nil, err
	}
	return consumer.QueueConfig{Decoder: schemas.Decoder(nil), Mapping: &consumer.Mapping{Type: "meta.schema.name"}}, server.Close, nil
}

func avroRecord(p orderPaid) *kgo.Record {
	value := binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(p.OrderID))
	for _, text := range []string{p.Amount, p.Currency, "t1"} {
		value = binary.AppendVarint(value, int64(len(text)))
		value = append(value, text...)
	}
	return &kgo.Record{Value: value}
}

// publishEvents pushes the messages of encodeEvent to the Redis list of another program.
func publishEvents(_ context.Context, addr string) (publish, error) {
	rdb := dial(addr)
	return func(batch []orderPaid) error {
		bodies := make([]any, len(batch))
		for i, p := range batch {
			bodies[i] = encodeEvent(p)
		}
		return rdb.LPush(context.Background(), queue, bodies...).Err()
	}, nil
}

func heldInSharedList(ctx context.Context, p probe) (int64, error) {
	held, heldErr := heldInLists(ctx, p)
	waiting, err := p.(*redisProbe).rdb.LLen(ctx, queue).Result()
	return held + waiting, errors.Join(heldErr, err)
}
