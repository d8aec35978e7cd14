package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
)

// kafkaServer is a Kafka node of our own.
type kafkaServer struct {
	*testkafka.Server
	hosted
	// topics counts the topics that were created.
	topics int
}

func startKafka(context.Context) (broker, error) {
	s := &kafkaServer{}
	var err error
	s.hosted, err = host("Kafka", func(dir string) (end func(), err error) {
		s.Server, end, err = testkafka.Run(dir)
		return end, err
	})
	return s, err
}

// prepare makes topics of another name, in the way this project declares them, for
// everyone: one that is made again by its old name is not at once a new one everywhere.
func (s *kafkaServer) prepare(ctx context.Context, t trial) (addr string, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	if err != nil {
		return "", err
	}
	defer client.Close()
	if err := forget(ctx, kadm.NewClient(client)); err != nil {
		return "", err
	}
	driver, err := kafka.Open("kafka://"+s.Addr, kafka.Options{Group: group, Partitions: t.Partitions})
	if err != nil {
		return "", err
	}
	s.topics++
	topic := fmt.Sprintf("%s-%d", queue, s.topics)
	// A publisher would leave the state topic to the first worker, whose trial would then time its creation.
	err = driver.ApplyTopology(ctx, core.Binding{Process: "bench", Queue: topic})
	return addrOf(s.Addr, s.ProcessGroup(), topic), errors.Join(err, driver.Close(ctx))
}

// forget deletes every topic.
func forget(ctx context.Context, adm *kadm.Client) error {
	topics, err := adm.ListTopics(ctx)
	if err != nil || len(topics) == 0 {
		return err
	}
	deleted, err := adm.DeleteTopics(ctx, topics.Names()...)
	return errors.Join(err, deleted.Error())
}

func (s *kafkaServer) versions(context.Context) (map[string]string, error) {
	versions := moduleVersions("github.com/twmb/franz-go", "github.com/ThreeDotsLabs/watermill-kafka/v3", "github.com/IBM/sarama")
	versions["kafka"] = s.Version
	return versions, nil
}
