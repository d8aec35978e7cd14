package history

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// sampleTopic has a report for each set of queues that a host has counted together.
var sampleTopic = state.Topic{Kind: "samples", Name: "queues"}

// sampleReport has samples by queue.id.
type sampleReport map[string]sharedSample

type sharedSample struct {
	Stats    core.QueueStats `json:"stats"`
	Retrying *int64          `json:"retrying"`
	// Age is that at the time of the write, so the clocks of hosts need not agree.
	Age time.Duration `json:"age"`
	// LacksKeys means that the sample will do only for metrics.
	LacksKeys bool `json:"lacks_keys,omitempty"`
}

// withoutKeys leaves out the keys of jobs. They can be personal data, of which an erasure must leave no copy.
func withoutKeys(sample host.QueueSample) sharedSample {
	shared := sharedSample{Stats: sample.Stats, Retrying: sample.Retrying, Age: time.Since(sample.At)}
	keys := sample.Stats.Keys
	if keys != nil && len(keys.Largest)+len(keys.Oldest)+len(keys.Blocked) > 0 {
		shared.Stats.Keys = nil
		shared.LacksKeys = true
	}
	if sample.Stats.Waiting == nil {
		return shared
	}
	waiting := *sample.Stats.Waiting
	waiting.Reasons = slices.Clone(waiting.Reasons)
	for i, reason := range waiting.Reasons {
		if len(reason.Keys) > 0 {
			waiting.Reasons[i].Keys = nil
			shared.LacksKeys = true
		}
	}
	shared.Stats.Waiting = &waiting
	return shared
}

// sharedStore returns nil if hosts share no store, or if it has just failed to answer.
func (f *Feature) sharedStore() *state.Store {
	store, _, err := f.Stores.FleetStore()
	if err != nil || !f.Stores.InFleet() || store.Responsive() != nil {
		return nil
	}
	return store
}

// share passes on the latest samples. A program that is no host may lack the permission to write.
func (s *sampler) share(ctx context.Context, queues []*queue) {
	store := s.feature.sharedStore()
	if store == nil || s.feature.Runner.Host() == nil {
		return
	}
	report := sampleReport{}
	owner := sha256.New()
	for _, q := range queues {
		sample := s.sampleOf(q, whole)
		if q.isShared && sample.Err == nil {
			report[q.id] = withoutKeys(sample)
			owner.Write([]byte(q.id))
		}
	}
	if len(report) > 0 {
		// Without the report, the others count for themselves.
		_ = store.WriteReport(ctx, sampleTopic, hex.EncodeToString(owner.Sum(nil)[:8]), sampleLifetime, report)
	}
}

// adoptShared takes over the samples in the store that are newer than this program's.
func (s *sampler) adoptShared(ctx context.Context, queues []*queue) {
	store := s.feature.sharedStore()
	if store == nil || !slices.ContainsFunc(queues, func(q *queue) bool { return q.isShared }) {
		return
	}
	askedAt := time.Now()
	reports, _ := state.ReadReports[sampleReport](ctx, store, sampleTopic) // The store logs its outages.
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, report := range reports {
		for _, q := range queues {
			shared, found := report.Value[q.id]
			if found {
				q.adopt(shared, askedAt.Add(-report.Age))
			}
		}
	}
}

// adopt keeps an error, because another host's success says nothing about this program's connection to the broker.
func (q *queue) adopt(shared sharedSample, writtenAt time.Time) {
	sample := host.QueueSample{Stats: shared.Stats, Retrying: shared.Retrying, At: writtenAt.Add(-shared.Age)}
	if sample.At.After(q.sharedAt) {
		q.sharedAt = sample.At
	}
	kept := &q.latest
	if shared.LacksKeys {
		kept = &q.keyless
	}
	if sample.At.After(kept.At) && q.latest.Err == nil {
		*kept = sample
	}
}

// CountOnce lets hosts take turns at another count than that of a queue. It returns the result of the host whose
// turn it was, and calls count if that is this one, or if there is no result. name says what is counted.
func (f *Feature) CountOnce[T any](ctx context.Context, name string, count func() (T, error)) (T, error) {
	store := f.sharedStore()
	if store == nil {
		return count()
	}
	hash := sha256.Sum256([]byte(name))
	topic := state.Topic{Kind: sampleTopic.Kind, Name: hex.EncodeToString(hash[:8])}
	claimed, err := storeOn(store).claimSamples(ctx, []string{"@" + topic.Name})
	if err != nil {
		return count()
	}
	if !claimed[0] {
		reports, _ := state.ReadReports[T](ctx, store, topic)
		if len(reports) > 0 {
			return reports[0].Value, nil
		}
	}
	result, err := count()
	lifetime := sampleLifetime
	if err != nil {
		lifetime = 0
	}
	_ = store.WriteReport(ctx, topic, "latest", lifetime, result)
	return result, err
}
