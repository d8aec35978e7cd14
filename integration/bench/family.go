package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// family is one kind of broker and all who compete on it.
type family struct {
	name string
	// start runs a broker of this kind for one run.
	start func(ctx context.Context) (broker, error)
	// probe connects to it.
	probe func(ctx context.Context, addr string) (probe, error)
	// waitingOnly: the broker does not tell what its consumers have not acknowledged. So
	// a drain ends when its consumer has stopped.
	waitingOnly bool
	limit       string // the contender that others are divided by
	contenders  []contender
	rows        []row
	// summary has the figures that docs/benchmarks.md shows. A family without any is for profiling.
	summary []headline
}

// broker is a running server that belongs to the parent.
type broker interface {
	// prepare forgets every job and returns where the trial finds the broker.
	prepare(ctx context.Context, t trial) (addr string, err error)
	// versions names the server and the client libraries.
	versions(ctx context.Context) (map[string]string, error)
	stop() error
}

// hosted is a server that runs in a directory of its own.
type hosted struct {
	dir string
	// end stops the server.
	end func()
}

// host runs a server of that name.
func host(name string, run func(dir string) (end func(), err error)) (hosted, error) {
	dir, err := os.MkdirTemp("", "bench-*")
	if err != nil {
		return hosted{}, err
	}
	end, err := run(dir)
	if err != nil {
		return hosted{}, errors.Join(fmt.Errorf("start %s: %w", name, err), os.RemoveAll(dir))
	}
	return hosted{dir, end}, nil
}

// stop ends the server and removes its directory.
func (h hosted) stop() error {
	h.end()
	return os.RemoveAll(h.dir)
}

// probe looks at a broker through a connection of its own.
type probe interface {
	// usage is what the broker spent so far, without what this probe asked for.
	usage(ctx context.Context) (usage, error)
	close() error
}

// usage is a broker's CPU time and the commands that it carried out, those inside
// scripts too.
type usage struct {
	cpu      time.Duration
	commands int64 // negative: nobody counts them
}

func families() []family {
	all := []family{
		redisFamily(), rabbitFamily(), kafkaFamily(), postgresFamily(), formatsFamily(), featuresFamily(), trackingFamily(),
		concurrencyFamily(), fleetOnPostgres(), fleetOnRedis(), workflowsFamily(),
		idleFamily("idle-redis", startRedis), idleFamily("idle-amqp", startRabbit), idleFamily("idle-kafka", startKafka),
		keysOnRedis(), keysOnPostgres(), buildFamily(),
	}
	return slices.Concat(all, readmeFamilies(), topicFamilies(), steadyFamilies(), quietFamilies(), distanceFamilies())
}

func familyOf(name string) (family, error) {
	for _, f := range families() {
		if f.name == name {
			return f, nil
		}
	}
	return family{}, fmt.Errorf("no broker %q", name)
}

func (f family) contender(name string) (contender, error) {
	for _, c := range f.contenders {
		if c.name == name {
			return c, nil
		}
	}
	return contender{}, fmt.Errorf("no contender %q on %s", name, f.name)
}
