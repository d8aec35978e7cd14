package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

type startBroker = func(ctx context.Context) (broker, error)

// idleServer is a broker and a build of the stock binary. The address of its trials is the
// broker's URL and, after #, the binary's path.
type idleServer struct {
	broker
	dir string
}

func binaryOf(addr string) string { return partOf(addr, 1) }

// withStockBinary builds the binary before it starts the broker.
func withStockBinary(start startBroker) startBroker {
	return func(ctx context.Context) (broker, error) {
		dir, err := os.MkdirTemp("", "bench-idle-*")
		if err != nil {
			return nil, err
		}
		s := &idleServer{dir: dir}
		build := exec.CommandContext(ctx, "go", "build", "-o", s.binary(), "./cmd/consumer")
		build.Dir = filepath.Join("..", "..")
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

// prepare keeps the queues of earlier trials. They hold no jobs, and hundreds of them are slow to create.
func (s *idleServer) prepare(context.Context, trial) (addr string, err error) {
	var url string
	switch server := s.broker.(type) {
	case *redisServer:
		url = "redis://" + server.address
	case *rabbitServer:
		url = server.URL()
	case *kafkaServer:
		url = "kafka://" + server.Addr
	default:
		return "", fmt.Errorf("no URL for a %T", server)
	}
	return url + "#" + s.binary(), nil
}

func (s *idleServer) stop() error { return errors.Join(s.broker.stop(), os.RemoveAll(s.dir)) }

func probeIdleRedis(ctx context.Context, addr string) (probe, error) {
	return probeRedis(ctx, strings.TrimPrefix(urlOf(addr), "redis://"))
}

// noProbe stands for a broker that counts no commands.
type noProbe struct{}

func probeNothing(context.Context, string) (probe, error) { return noProbe{}, nil }

func (noProbe) usage(context.Context) (usage, error) { return usage{commands: -1}, nil }

func (noProbe) close() error { return nil }
