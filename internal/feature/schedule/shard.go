package schedule

import (
	"context"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// shard groups the run-time schedules that have one destination. Each shard has its own due times, so
// one whose broker is down, or that no host knows, delays no other. Stored keys, tables, columns and
// replies call a shard a "lane".
//
// A Go worker on Redis or PostgreSQL shares the default prefix or schema with every program on that server
// without having asked for it. So a host serves only the queues that it declares, on the same kind of broker.
type shard struct {
	Process    string `json:"process,omitempty"` // empty without a config file
	Queue      string `json:"queue"`
	OnRedis    bool   `json:"redis,omitempty"`
	OnPostgres bool   `json:"postgres,omitempty"`
}

// The names of shards are stored, so a further kind of broker gets a suffix.
const shardFormat, postgresSuffix = "%q %q %t", " postgres"

// String is the shard's name in the store.
func (l shard) String() string {
	name := fmt.Sprintf(shardFormat, l.Process, l.Queue, l.OnRedis)
	if l.OnPostgres {
		return name + postgresSuffix
	}
	return name
}

func parseShard(text string) (l shard, err error) {
	text, l.OnPostgres = strings.CutSuffix(text, postgresSuffix)
	_, err = fmt.Sscanf(text, shardFormat, &l.Process, &l.Queue, &l.OnRedis)
	return l, err
}

func shardOf(f *Feature, process *config.Process) shard {
	name, family := process.Name, process.Family
	if f.Config().Path == "" {
		driver, _ := f.Connections.CurrentDriver(process.Transport) // nil only if the connections are closed
		name = ""
		family = storeserver.FamilyOf(driver)
	}
	return shard{Process: name, Queue: process.Queue, OnRedis: family == "redis", OnPostgres: family == "postgres"}
}

func (l shard) isOnSameKindOfBroker(other shard) bool {
	return l.OnRedis == other.OnRedis && l.OnPostgres == other.OnPostgres
}

// declared returns the process of the config that receives the shard's jobs. Between config
// files the name decides, so schedules follow a process to another queue or broker.
func (l shard) declared(f *Feature) (process string, ok bool) {
	cfg := f.Config()
	if l.Process != "" && cfg.Path != "" {
		return l.Process, cfg.Destination(l.Process) != nil
	}
	for _, p := range cfg.Destinations() {
		if p.Queue == l.Queue && l.isOnSameKindOfBroker(shardOf(f, p)) {
			return p.Name, true
		}
	}
	return "", false
}

// reachable is declared for an explicit request, which may also use a queue that is not declared.
func (l shard) reachable(f *Feature) (process string, ok bool) {
	process, ok = l.declared(f)
	if ok || f.Config().Path != "" {
		return process, ok
	}
	p, err := f.Process(l.Queue)
	return l.Queue, err == nil && l.isOnSameKindOfBroker(shardOf(f, p))
}

// isServed reports whether a request may see a schedule; see access.WithServed.
func (d summary) isServed(ctx context.Context, f *Feature) bool {
	if access.Served(ctx) == nil || d.Shard == (shard{}) { // A damaged schedule has no shard, and must stay deletable.
		return true
	}
	_, isDeclared := d.Shard.declared(f)
	return isDeclared
}

// isOfAnotherService reports whether replacing a schedule would take it from a queue that this program does not know.
func (d summary) isOfAnotherService(f *Feature, replacement schedule.Schedule) bool {
	_, isDeclared := d.Shard.declared(f)
	process, err := f.Destination(replacement.Process)
	return !isDeclared && err == nil && d.Shard.Queue != "" && d.Shard.Queue != process.Queue
}
