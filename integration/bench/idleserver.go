package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

type startBroker = func(ctx context.Context) (broker, error)

// idleServer is a broker and a build of the stock binary. The address of its trials is the
// broker's URL and, after #, the binary's path.
type idleServer struct {
	broker
	dir string
}

func binaryOf(addr string) string { return partOf(addr, 1) }

// withStockBinary builds the binary before it starts the broker. BENCH_SOURCE may name the source of a release.
func withStockBinary(start startBroker) startBroker {
	return func(ctx context.Context) (broker, error) {
		dir, err := os.MkdirTemp("", "bench-idle-*")
		if err != nil {
			return nil, err
		}
		s := &idleServer{dir: dir}
		build := exec.CommandContext(ctx, "go", "build", "-o", s.binary(), "./cmd/consumer")
		build.Dir = cmp.Or(os.Getenv("BENCH_SOURCE"), filepath.Join("..", ".."))
		output, err := build.CombinedOutput()
		if err != nil {
			return nil, errors.Join(fmt.Errorf("build the stock binary: %w\n%s", err, output), os.RemoveAll(dir))
		}
		s.broker, err = start(ctx)
		if err != nil {
			return nil, errors.Join(err, os.RemoveAll(dir))
		}
		return s, nil
	}
}

func (s *idleServer) binary() string { return filepath.Join(s.dir, "consumer") }

// prepare keeps the queues of earlier trials on RabbitMQ and Kafka. They hold no jobs, and hundreds of them are slow to create.
func (s *idleServer) prepare(ctx context.Context, t trial) (addr string, err error) {
	var url string
	switch server := s.broker.(type) {
	case *postgresServer:
		url, err = server.prepare(ctx, t)
	case *redisServer:
		_, err = server.prepare(ctx, t)
		url = "redis://" + server.address
	case *rabbitServer:
		url = server.URL()
	case *kafkaServer:
		url = "kafka://" + server.Addr
	default:
		return "", fmt.Errorf("no URL for a %T", server)
	}
	return url + "#" + s.binary(), err
}

func (s *idleServer) stop() error { return errors.Join(s.broker.stop(), os.RemoveAll(s.dir)) }

// noProbe stands for a broker that counts no commands.
type noProbe struct{}

func probeNothing(context.Context, string) (probe, error) { return noProbe{}, nil }

func (noProbe) usage(context.Context) (usage, error) { return usage{commands: -1}, nil }

func (noProbe) close() error { return nil }
