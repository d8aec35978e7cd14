package config

import (
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/schema"
)

// DefaultTrackingPrefix is the default of Tracking.Prefix.
const DefaultTrackingPrefix = "tracking"

// RetentionAdvice is the remedy for records that do not fit into their store.
const RetentionAdvice = "give Redis more memory, or restart the hosts with a lower tracking.max_complete, tracking.retention or workflows.retention"

// Tracking configures job tracking.
type Tracking struct {
	tracking.Options
	Transport string // "" for the memory store
	Prefix    string
	Store     tracking.Store // set from Go; replaces Transport and Prefix
}

func trackingKey() schema.Key {
	retention := schema.Duration(time.Second)
	return schema.Key{Name: "tracking", Optional: true, Doc: "Job tracking: states, progress, logs, results and cancellation.", Keys: []schema.Key{
		{Name: "store", Type: schema.Enum("redis", "postgres", "memory"), Doc: "Kind of store. `memory` serves only one host. The default follows from `transport`."},
		{Name: "transport", Type: schema.Name(), Doc: "Redis or PostgreSQL transport that stores the records."},
		{Name: "prefix", Type: schema.Pattern(`^[^{}\s]+$`, "must not be empty or contain braces or spaces"), Default: DefaultTrackingPrefix, Doc: "Redis keys start with `{PREFIX}:`."},
		{Name: "retention", Type: retention, Default: 24 * time.Hour, Doc: "How long finished jobs are kept."},
		{Name: "state_retention", Doc: "Retention by state.", Keys: []schema.Key{
			{Name: "complete", Type: retention, Doc: "Replaces `retention` for complete jobs."},
			{Name: "dead", Type: retention, Doc: "Replaces `retention` for dead jobs."},
			{Name: "discarded", Type: retention, Doc: "Replaces `retention` for discarded and cancelled jobs."},
			{Name: "inactive", Type: retention, Default: 30 * 24 * time.Hour, Doc: "How long the record of a waiting job is kept after the job is due. A cancellation lasts as long, so a cancelled job that is delivered later than that runs."},
		}},
		{Name: "max_complete", Type: schema.Int(1, math.MaxInt32), Default: recordstore.DefaultMaxComplete, Doc: "How many complete jobs are kept of each process."},
		{Name: "on_outage", Type: schema.Enum("wait", "run"), Default: "wait", Doc: "What jobs do while the tracking store is down. With `run` they go on after 10 s, so cancelled jobs run and outcomes can be lost."},
		{Name: "payloads", Type: schema.Bool(), Default: true, Doc: "Store job payloads."},
		{Name: "index", List: schema.NonEmpty(), Doc: "Up to 8 fields, such as `payload.orderId` or `meta.tenantId`, by which `--where` finds jobs without a scan."},
		{Name: "max_value_size", Type: schema.Size(1 << 10), Default: 64 << 10, Doc: "Largest payload, meta, result or progress data that is stored, up to 1MiB."},
	}}
}

func (l *loader) loadTracking() {
	s := l.root.at("tracking")
	if !s.exists() {
		return
	}
	t := &Tracking{Prefix: get[string](s, "prefix"), Options: tracking.Options{
		Retention: get[time.Duration](s, "retention"), StateRetention: map[tracking.State]time.Duration{},
		OmitPayloads: !get[bool](s, "payloads"), MaxValueSize: get[int](s, "max_value_size"),
		OnOutage: tracking.OutagePolicy(get[string](s, "on_outage")), Index: getStrings(s, "index"),
		MaxComplete: get[int](s, "max_complete"),
	}}
	for _, state := range []tracking.State{tracking.StateComplete, tracking.StateDead, tracking.StateDiscarded, tracking.StateInactive} {
		t.StateRetention[state] = get[time.Duration](s, "state_retention."+string(state))
	}
	if err := t.CheckIndex(); err != nil {
		s.errorf("index", "is invalid: %s", err)
	}
	if t.MaxValueSize > 1<<20 {
		s.errorf("max_value_size", "must be at most 1MiB")
	}
	switch {
	case get[string](s, "store") == "memory":
		l.checkMemoryTracking(s)
	case !s.has("transport"):
		// This is only a warning, because released versions accept it.
		s.warnf("", "is off: set tracking.transport to a Redis or PostgreSQL transport, or tracking.store to memory")
		return
	default:
		endpoint := s.storeEndpoint()
		if endpoint != nil {
			t.Transport = endpoint.Name
		}
	}
	l.config.Tracking = t
}

func (l *loader) checkMemoryTracking(s section) {
	if s.has("transport") {
		s.errorf("transport", "cannot be combined with store: memory")
	}
	if slices.ContainsFunc(l.config.Processes, func(p *Process) bool { return p.Isolation == supervision.IsolationOS }) {
		s.errorf("store", "is memory, which processes with isolation: os cannot share; use a Redis or PostgreSQL transport")
	}
}
