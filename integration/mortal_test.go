package integration

import (
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// mortal is a broker of the test's own, which it may end and start again.
type mortal interface {
	broker
	// anew has empty queues, on the same server where another would take long to start.
	anew(t *testing.T) mortal
	// version is the server's own word, e.g. "Redis 7.0.15".
	version() string
	// kill ends it at once, stop as a service manager does.
	kill()
	stop()
	restart(t *testing.T)
	// pause lets it be silent until it is resumed.
	pause(t *testing.T)
	resume(t *testing.T)
	// sync returns when what it has confirmed outlives a kill.
	sync(t *testing.T)
	// fillDisk leaves it no room; freeDisk returns when it works again.
	fillDisk(t *testing.T)
	freeDisk(t *testing.T)
}

// hungry is a broker with a limit to its memory.
type hungry interface{ starve(t *testing.T, on bool) }

// mortals start one of each kind.
var mortals = map[string]func(t *testing.T) mortal{
	"Redis": func(t *testing.T) mortal { return newMortalRedis(t) },
	"RabbitMQ": func(t *testing.T) mortal {
		d := newDisk(t)
		b := newRabbitOn(testrabbit.StartIn(t, testrabbit.V4, d.dir).Vhost(t), "quorum")
		b.disk = d
		return b
	},
	"Kafka": func(t *testing.T) mortal {
		d := newDisk(t)
		b := newKafkaOn(t, testkafka.StartIn(t, d.dir))
		b.disk = d
		return b
	},
}

func newMortalRedis(t *testing.T, args ...string) redisBroker {
	d := newDisk(t)
	b := newRedis(testredis.StartIn(t, d.dir, append(args, durable...)...))
	b.disk = d
	return b
}

var durable = []string{"--appendonly", "yes", "--appendfsync", "always"}

func (b redisBroker) anew(t *testing.T) mortal { return newMortalRedis(t) }
func (b redisBroker) version() string          { return b.server.Version() }
func (b redisBroker) kill()                    { b.server.Kill() }
func (b redisBroker) stop()                    { b.server.Stop() }
func (b redisBroker) pause(*testing.T)         { b.server.Pause() }
func (b redisBroker) resume(*testing.T)        { b.server.Resume() }
func (b redisBroker) restart(*testing.T)       { b.server.Restart() }
func (b redisBroker) sync(*testing.T)          {} // durable

// fillDisk lets the server go on where it would end itself, as it does with appendfsync
// always.
func (b redisBroker) fillDisk(t *testing.T) {
	t.Helper()
	if err := b.client.ConfigSet(t.Context(), "appendfsync", "everysec").Err(); err != nil {
		t.Fatal(err)
	}
	b.disk.fill(t)
}

func (b redisBroker) freeDisk(t *testing.T) { b.disk.free(t) }

func (b redisBroker) starve(t *testing.T, on bool) {
	t.Helper()
	limit := "0"
	if on {
		limit = "1"
	}
	if err := b.client.ConfigSet(t.Context(), "maxmemory", limit).Err(); err != nil {
		t.Fatal(err)
	}
}

func (b *rabbit) anew(t *testing.T) mortal {
	another := newRabbitOn(b.server.Vhost(t), b.kind)
	another.disk = b.disk
	return another
}

func (b *rabbit) version() string      { return "RabbitMQ " + b.server.Version }
func (b *rabbit) kill()                { b.server.Kill() }
func (b *rabbit) stop()                { b.server.Stop() }
func (b *rabbit) pause(t *testing.T)   { b.server.Pause(t) }
func (b *rabbit) resume(t *testing.T)  { b.server.Resume(t) }
func (b *rabbit) restart(t *testing.T) { b.server.Restart(t) }
func (b *rabbit) sync(t *testing.T)    { b.server.Sync(t) }

// fillDisk raises the server's own alarm where its disk is not small.
func (b *rabbit) fillDisk(t *testing.T) {
	t.Helper()
	if !b.disk.small {
		b.server.DiskAlarm(t, true)
		return
	}
	b.disk.fill(t)
}

// freeDisk starts a server again that has ended itself.
func (b *rabbit) freeDisk(t *testing.T) {
	t.Helper()
	if !b.disk.small {
		b.server.DiskAlarm(t, false)
		return
	}
	b.disk.free(t)
	b.kill()
	b.restart(t)
}

func (b *rabbit) starve(t *testing.T, on bool) { b.server.MemoryAlarm(t, on) }

func (b *kafka) anew(t *testing.T) mortal {
	another := newKafkaOn(t, b.server)
	another.disk = b.disk
	return another
}

func (b *kafka) version() string       { return "Kafka " + b.server.Version }
func (b *kafka) kill()                 { b.server.Kill() }
func (b *kafka) stop()                 { b.server.Stop() }
func (b *kafka) pause(*testing.T)      { b.server.Pause() }
func (b *kafka) resume(*testing.T)     { b.server.Resume() }
func (b *kafka) sync(*testing.T)       {} // the kernel has it
func (b *kafka) restart(t *testing.T)  { b.server.Restart(t) }
func (b *kafka) fillDisk(t *testing.T) { b.disk.fill(t) }

// freeDisk starts the server again: one that cannot write its log ends itself.
func (b *kafka) freeDisk(t *testing.T) {
	t.Helper()
	b.disk.free(t)
	b.kill()
	b.restart(t)
}
