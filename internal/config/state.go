package config

import (
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/transport/schema"
)

// Defaults of the features that keep shared state.
const (
	DefaultStatePrefix  = "consumer:state"
	DefaultUniqueWindow = time.Hour
)

// State says where hosts keep the keys, limits, schedules and fleet data that they share.
type State struct {
	Transport string // a Redis or PostgreSQL transport; "" = memory
	Prefix    string
	NoFleet   bool // hosts neither report to the store nor take instructions from it
}

// RateLimit allows Limit jobs to start in each period Per. The zero value is no limit.
type RateLimit struct {
	Limit int
	Per   time.Duration
	Burst int
	By    string
	// FixedWindow lets all of Limit start at once, and no more until Per has passed since the first.
	FixedWindow bool
}

// Interval returns the time between two starts at an even pace. It needs a limit.
func (r RateLimit) Interval() time.Duration { return r.Per / time.Duration(r.Limit) }

// Check returns a predicate about the limit if that is invalid.
func (r RateLimit) Check() error {
	switch {
	case r == RateLimit{}:
		return nil
	case r.Limit < 1 || r.Per <= 0 || r.Per > 366*24*time.Hour:
		return errors.New("needs a limit of at least 1 and a period of at most a year")
	case r.Interval() < time.Microsecond:
		return errors.New("allows more than 1,000,000 jobs a second; lower the limit or remove it")
	case r.Burst < 0 || r.Burst > r.Limit:
		return errors.New("needs a burst between 1 and the limit")
	case r.FixedWindow && (r.Burst > 1 || r.By != ""):
		return errors.New("has fixed_window, which goes with neither burst nor by")
	}
	return nil
}

// ConcurrencyLimit allows Limit jobs to run at once. The zero value is no limit.
type ConcurrencyLimit struct {
	Limit int
	By    string
}

// DefaultIdempotencyTTL is how long a job that has succeeded keeps its idempotency key.
const DefaultIdempotencyTTL = 24 * time.Hour

// Debounce has the defaults for jobs with meta.debounceKey. Zero means none.
type Debounce struct {
	Wait, MaxWait time.Duration
}

func (d Debounce) check() error {
	if d.MaxWait > 0 && d.MaxWait < d.Wait {
		return fmt.Errorf("has a maximum wait of %s, which is less than the wait of %s", d.MaxWait, d.Wait)
	}
	return nil
}

// NeedsState reports whether the jobs of p cannot start without the state store.
func (p *Process) NeedsState() bool {
	return p.IdempotencyTTL > 0 || p.RateLimit.Limit > 0 || p.ConcurrencyLimit.Limit > 0
}

func stateKey() schema.Key {
	return schema.Key{Name: "state", Optional: true, Doc: "Store for the keys, limits, schedules and fleet data that hosts share.", Keys: []schema.Key{
		{Name: "store", Type: schema.Enum("redis", "postgres", "memory"), Doc: "Kind of store. `memory` serves a single host and is lost when it stops. The default follows from `transport`."},
		{Name: "transport", Type: schema.Name(), Doc: "Redis or PostgreSQL transport that holds the state. Required unless the store is memory."},
		{Name: "prefix", Type: schema.NonEmpty(), Default: DefaultStatePrefix, Doc: "Prefix of the Redis keys. Applications with different ones see nothing of each other."},
		{Name: "fleet", Type: schema.Bool(), Default: true, Doc: "Whether hosts report their status and history, and follow instructions for all hosts."},
	}}
}

func idempotencyKey() schema.Key {
	return schema.Key{Name: "idempotency", Optional: true, Doc: "Make its jobId the idempotency key of a job that has no meta.idempotencyKey. Needs a state store.", Keys: []schema.Key{
		{Name: "ttl", Type: schema.Duration(time.Millisecond), Default: DefaultIdempotencyTTL, Doc: "How long the success of any key is remembered."},
	}}
}

func uniqueKey() schema.Key {
	return schema.Key{Name: "unique", Optional: true, Doc: "Settings for jobs that are published with meta.uniqueKey. Needs a state store.", Keys: []schema.Key{
		{Name: "window", Type: schema.Duration(time.Millisecond), Default: DefaultUniqueWindow, Doc: "How long duplicates are rejected, unless the job has meta.uniqueForMs."},
		{Name: "until", Type: schema.Enum("window", "finished"), Default: "window",
			Doc: "When a unique key is freed: after the window, or when its job has finished. A job's meta.uniqueUntil overrides this."},
	}}
}

func debounceKey() schema.Key {
	return schema.Key{Name: "debounce", Optional: true, Doc: "Settings for jobs that are published with meta.debounceKey. Needs a state store.", Keys: []schema.Key{
		{Name: "wait", Type: schema.Duration(time.Millisecond), Doc: "How long a job waits for a newer one with its key. A job's meta.debounceMs overrides this."},
		{Name: "max_wait", Type: schema.Duration(time.Millisecond), Doc: "Longest time that a burst delays a run, unless the job has meta.debounceMaxMs. The default is ten quiet periods."},
	}}
}

func concurrencyLimitKey() schema.Key {
	return schema.Key{Name: "concurrency_limit", Optional: true, Doc: "Limit how many jobs run at once, across all hosts. Needs a state store.", Keys: []schema.Key{
		{Name: "limit", Type: positive(), Doc: "Jobs that may run at once. Required."},
		byKey(),
	}}
}

func byKey() schema.Key {
	return schema.Key{Name: "by", Type: schema.Checked(checkKeyBy), Doc: "Give each job type (type) or each value of a key (meta.tenantId, payload.tenant.id) its own limit."}
}

func rateLimitKey() schema.Key {
	return schema.Key{Name: "rate_limit", Optional: true, Doc: "Limit how often jobs start, across all hosts. Needs a state store.", Keys: []schema.Key{
		{Name: "limit", Type: positive(), Doc: "Jobs in each period. Required."},
		{Name: "per", Type: schema.Duration(time.Millisecond), Default: time.Second, Doc: "Length of the period."},
		{Name: "burst", Type: positive(), Default: 1, Doc: "Jobs that may start at once after an idle time."},
		{Name: "fixed_window", Type: schema.Bool(), Default: false, Doc: "Start up to `limit` jobs without spacing them, in a period that begins with the first job. It cannot be combined with `burst` or `by`."},
		byKey(),
	}}
}

const needsState = "needs a state store: add state: {transport: NAME} with a Redis or PostgreSQL transport, or state: {store: memory} for a single host"

func (l *loader) loadState() {
	if s := l.root.at("state"); s.exists() {
		l.config.State = &State{Transport: get[string](s, "transport"), Prefix: get[string](s, "prefix"), NoFleet: !get[bool](s, "fleet")}
		if inMemory := get[string](s, "store") == "memory"; inMemory == s.has("transport") && !s.isInvalid("store") {
			s.errorf("", "needs either transport, the name of a Redis or PostgreSQL transport, or store: memory")
		}
		s.storeEndpoint()
	}
}

func (p *Process) loadStateFeatures() {
	p.UniqueWindow = get[time.Duration](p.section, "unique.window")
	p.UniqueUntilFinished = get[string](p.section, "unique.until") == "finished"
	if s := p.section.at("debounce"); s.exists() {
		p.Debounce = Debounce{get[time.Duration](s, "wait"), get[time.Duration](s, "max_wait")}
	}
	if s := p.section.at("concurrency_limit"); s.exists() {
		s.require("limit")
		p.ConcurrencyLimit = ConcurrencyLimit{get[int](s, "limit"), get[string](s, "by")}
	}
	if s := p.section.at("idempotency"); s.exists() {
		p.IdempotencyTTL = get[time.Duration](s, "ttl")
	}
	if s := p.section.at("rate_limit"); s.exists() {
		s.require("limit")
		p.RateLimit = RateLimit{
			Limit: get[int](s, "limit"), Per: get[time.Duration](s, "per"), Burst: get[int](s, "burst"),
			By: get[string](s, "by"), FixedWindow: get[bool](s, "fixed_window"),
		}
	}
	root := p.section.loader.root
	for _, key := range []string{"idempotency", "unique", "debounce", "rate_limit", "concurrency_limit"} {
		s := p.section.at(key)
		if !s.exists() {
			continue
		}
		switch {
		case !root.has("state"):
			s.errorf("", needsState)
		case p.Isolation == supervision.IsolationOS && get[string](root, "state.store") == "memory":
			s.errorf("", "cannot use state.store: memory with isolation: os, because child processes share no memory; set state.transport, which may be an embedded://redis")
		}
	}
}
