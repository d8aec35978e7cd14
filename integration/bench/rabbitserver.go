package main

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp"
)

// rabbitServer is a RabbitMQ node of our own.
type rabbitServer struct {
	*testrabbit.Server
	hosted
}

// startRabbit starts a node with a vhost for each type of queue.
func startRabbit(ctx context.Context) (broker, error) {
	s := &rabbitServer{}
	var err error
	s.hosted, err = host("RabbitMQ", func(dir string) (end func(), err error) {
		s.Server, end, err = testrabbit.Run(testrabbit.V3, dir)
		return end, err
	})
	if err != nil {
		return nil, err
	}
	for _, vhost := range []string{quorum, classic} {
		if err := s.AddVhost(ctx, vhost); err != nil {
			return nil, errors.Join(err, s.stop())
		}
	}
	return s, nil
}

// prepare makes the queue anew, in the way this project declares it, for everyone.
func (s *rabbitServer) prepare(ctx context.Context, t trial) (addr string, err error) {
	url := s.URL() + t.Queue
	conn, ch, err := openChannel(url)
	if err != nil {
		return "", err
	}
	_, err = ch.QueueDelete(queue, false, false, false)
	if err := errors.Join(err, conn.Close()); err != nil {
		return "", err
	}
	driver, err := amqp.Open(url, amqp.Options{QueueType: amqp.QueueType(t.Queue)})
	if err != nil {
		return "", err
	}
	return addrOf(url, s.ProcessGroup(), queue), declare(ctx, driver, queue)
}

func (s *rabbitServer) versions(context.Context) (map[string]string, error) {
	versions := moduleVersions("github.com/rabbitmq/amqp091-go", "github.com/ThreeDotsLabs/watermill-amqp/v3")
	versions["rabbitmq"] = s.Version
	return versions, nil
}
