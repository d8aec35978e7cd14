package config

import (
	"math"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

func deadLetterKey() schema.Key {
	d := processes.DefaultSpec().DeadLetter
	return schema.Key{Name: "dead_letter", Doc: "Where failed jobs are kept.", Keys: []schema.Key{
		{Name: "driver", Type: schema.Enum("auto", "redis_list", "sql", "log_only"), Default: string(d.Driver),
			Env: "JOB_DLQ", EnvType: schema.Enum("redis_list", "log_only"), Doc: "Where dead letters are stored. `auto` uses the process's broker, and `log_only` keeps nothing."},
		{Name: "transport", Type: schema.Name(), Doc: "Redis transport for redis_list, if there are several."},
		{Name: "database", Type: schema.Name(), Doc: "Entry of databases for the sql driver."},
		{Name: "prefix", Type: schema.Pattern(`^[^{}\s]*$`, "must not contain braces or spaces"), Default: d.Prefix,
			Env: "JOB_DLQ_REDIS_PREFIX", Doc: "Prefix of the Redis list."},
		{Name: "max_len", Type: schema.Int(0, math.MaxInt), Default: int(d.MaxLen), Doc: "Most dead letters that Redis or PostgreSQL keeps. 0 means unlimited."},
		{Name: "on_full", Type: schema.Enum("stop", "drop_oldest"), Default: string(d.OnFull), Doc: "What happens when the list is full. With `stop`, the failed job stays at the broker."},
	}}
}

// loadDeadLetter reads the dead_letter section of a process on transport t.
func (l *loader) loadDeadLetter(p *Process, t transport.Transport) {
	s := p.section.at("dead_letter")
	p.DeadLetter = processes.DeadLetter{
		Driver:    supervision.DeadDriver(get[string](s, "driver")),
		Transport: get[string](s, "transport"),
		Prefix:    get[string](s, "prefix"),
		DeadLetterPolicy: core.DeadLetterPolicy{
			MaxLen: int64(get[int](s, "max_len")),
			OnFull: core.OnFull(get[string](s, "on_full")),
		},
	}
	if p.DeadLetter.Driver == supervision.DeadRedisList {
		if e := l.deadLetterRedis(p); e != nil {
			p.DeadLetter.Transport = e.Name
			l.useEndpoint(p, e)
		}
		return
	}
	if p.DeadLetter.Transport != "" {
		s.warnf("transport", "has no effect without driver: redis_list")
	}
	if p.DeadLetter.Driver == supervision.DeadAuto && p.DeadLetter.MaxLen > 0 && !t.DeadLetterCap {
		l.addProblem(p.Name, s.newError("max_len", "cannot be kept by %s, which keeps every dead letter: set 0, or dead_letter.driver: redis_list", p.Transport))
	}
}

// deadLetterRedis returns the named Redis, else the process's own, else the only one.
func (l *loader) deadLetterRedis(p *Process) *processes.Endpoint {
	if p.DeadLetter.Transport != "" {
		return p.section.redisEndpoint("dead_letter.transport")
	}
	if p.Traits.HostsStores {
		return l.endpointNamed(p.Transport)
	}
	candidates := slices.DeleteFunc(slices.Clone(l.config.Transports), func(e processes.Endpoint) bool { return !l.mayBeRedis(e) })
	if len(candidates) != 1 {
		p.section.errorf("", "keeps dead letters in a redis_list; set dead_letter.transport to the Redis transport that has it")
		return nil
	}
	return l.endpointNamed(candidates[0].Name)
}
