package e2e

import (
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// Private is a broker that belongs to one test, which may stop and restart it.
type Private interface {
	Broker
	// Fresh returns a broker with empty queues. It reuses a server that is slow to start.
	Fresh(t *testing.T) Private
	// Version is reported by the server, e.g. "Redis 7.0.15".
	Version() string
	// Kill sends SIGKILL, and Stop sends SIGTERM.
	Kill()
	Stop()
	Restart(t *testing.T)
	// Pause makes the server unresponsive until Resume.
	Pause(t *testing.T)
	Resume(t *testing.T)
	// Sync returns once all confirmed writes would survive a kill.
	Sync(t *testing.T)
	// FillDisk uses up the server's disk space. FreeDisk returns once the server works again.
	FillDisk(t *testing.T)
	FreeDisk(t *testing.T)
}

// MemoryLimited is a broker with a limit to its memory.
type MemoryLimited interface{ ExhaustMemory(t *testing.T, on bool) }

// PrivateBrokers start a Private broker of each kind.
var PrivateBrokers = map[string]func(t *testing.T) Private{
	"Redis":      func(t *testing.T) Private { return NewPrivateRedis(t) },
	"PostgreSQL": func(t *testing.T) Private { return NewPrivatePostgres(t) },
	"RabbitMQ": func(t *testing.T) Private {
		d := newDisk(t)
		b := NewRabbitMQOn(testrabbit.StartIn(t, testrabbit.V4, d.dir).Vhost(t), "quorum")
		b.disk = d
		return b
	},
	"Kafka": func(t *testing.T) Private {
		d := newDisk(t)
		b := NewKafkaOn(t, testkafka.StartIn(t, d.dir))
		b.disk = d
		return b
	},
}

// NewPrivateRedis starts a persistent Redis on a small disk; args are added to its command
// line.
func NewPrivateRedis(t *testing.T, args ...string) Redis {
	d := newDisk(t)
	b := NewRedis(testredis.StartIn(t, d.dir, append(args, DurableRedis...)...))
	b.disk = d
	return b
}

// DurableRedis are the server arguments that make every write survive a kill.
var DurableRedis = []string{"--appendonly", "yes", "--appendfsync", "always"}

// Fresh implements Private.
func (b Redis) Fresh(t *testing.T) Private { return NewPrivateRedis(t) }

// Version implements Private.
func (b Redis) Version() string { return b.Server.Version() }

// Kill implements Private.
func (b Redis) Kill() { b.Server.Kill() }

// Stop implements Private.
func (b Redis) Stop() { b.Server.Stop() }

// Pause implements Private.
func (b Redis) Pause(*testing.T) { b.Server.Pause() }

// Resume implements Private.
func (b Redis) Resume(*testing.T) { b.Server.Resume() }

// Restart implements Private.
func (b Redis) Restart(*testing.T) { b.Server.Restart() }

// Sync implements Private.
func (b Redis) Sync(*testing.T) {}

// FillDisk first sets appendfsync everysec, because with always a write error makes Redis exit.
func (b Redis) FillDisk(t *testing.T) {
	t.Helper()
	if err := b.client.ConfigSet(t.Context(), "appendfsync", "everysec").Err(); err != nil {
		t.Fatal(err)
	}
	b.disk.fill(t)
}

// FreeDisk implements Private.
func (b Redis) FreeDisk(t *testing.T) { b.disk.free(t) }

// ExhaustMemory implements MemoryLimited.
func (b Redis) ExhaustMemory(t *testing.T, on bool) {
	t.Helper()
	limit := "0"
	if on {
		limit = "1"
	}
	if err := b.client.ConfigSet(t.Context(), "maxmemory", limit).Err(); err != nil {
		t.Fatal(err)
	}
}

// Fresh implements Private.
func (b *RabbitMQ) Fresh(t *testing.T) Private {
	another := NewRabbitMQOn(b.Server.Vhost(t), b.QueueType)
	another.disk = b.disk
	return another
}

// Version implements Private.
func (b *RabbitMQ) Version() string { return "RabbitMQ " + b.Server.Version }

// Kill implements Private.
func (b *RabbitMQ) Kill() { b.Server.Kill() }

// Stop implements Private.
func (b *RabbitMQ) Stop() { b.Server.Stop() }

// Pause implements Private.
func (b *RabbitMQ) Pause(t *testing.T) { b.Server.Pause(t) }

// Resume implements Private.
func (b *RabbitMQ) Resume(t *testing.T) { b.Server.Resume(t) }

// Restart implements Private.
func (b *RabbitMQ) Restart(t *testing.T) { b.Server.Restart(t) }

// Sync implements Private.
func (b *RabbitMQ) Sync(t *testing.T) { b.Server.Sync(t) }

// FillDisk raises the disk alarm instead if no tmpfs could be mounted.
func (b *RabbitMQ) FillDisk(t *testing.T) {
	t.Helper()
	if !b.disk.small {
		b.Server.DiskAlarm(t, true)
		return
	}
	b.disk.fill(t)
}

// FreeDisk also restarts the server, which may have exited.
func (b *RabbitMQ) FreeDisk(t *testing.T) {
	t.Helper()
	if !b.disk.small {
		b.Server.DiskAlarm(t, false)
		return
	}
	b.disk.free(t)
	b.Kill()
	b.Restart(t)
}

// ExhaustMemory implements MemoryLimited.
func (b *RabbitMQ) ExhaustMemory(t *testing.T, on bool) { b.Server.MemoryAlarm(t, on) }

// Fresh implements Private.
func (b *Kafka) Fresh(t *testing.T) Private {
	another := NewKafkaOn(t, b.Server)
	another.disk = b.disk
	return another
}

// Version implements Private.
func (b *Kafka) Version() string { return "Kafka " + b.Server.Version }

// Kill implements Private.
func (b *Kafka) Kill() { b.Server.Kill() }

// Stop implements Private.
func (b *Kafka) Stop() { b.Server.Stop() }

// Pause implements Private.
func (b *Kafka) Pause(*testing.T) { b.Server.Pause() }

// Resume implements Private.
func (b *Kafka) Resume(*testing.T) { b.Server.Resume() }

// Sync implements Private.
func (b *Kafka) Sync(*testing.T) {}

// Restart implements Private.
func (b *Kafka) Restart(t *testing.T) { b.Server.Restart(t) }

// FillDisk implements Private.
func (b *Kafka) FillDisk(t *testing.T) { b.disk.fill(t) }

// FreeDisk also restarts the server, because Kafka exits when it cannot write its log.
func (b *Kafka) FreeDisk(t *testing.T) {
	t.Helper()
	b.disk.free(t)
	b.Kill()
	b.Restart(t)
}
