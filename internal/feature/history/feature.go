// Package history records throughput, failures, backlog and timings.
//
// Each OS process counts its finished jobs and adds the counts to time buckets in the fleet
// store once a second. Counts and histograms are sums, so readers merge any buckets, job types
// and processes. The backlog is a sample that one host at a time takes from the broker,
// and that metrics and dashboards read too.
package history

import (
	"cmp"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/host"
)

// Feature records the history of the processes that a host or its child runs.
func Feature(s *host.Service) (host.Attachment, error) {
	samples := newSampler(s)
	if s.Role() == host.RoleClient {
		return host.Attachment{Name: "history", Value: samples, Close: samples.close, Changes: answerChange}, nil
	}
	r := newRecorder(s.Writer(), func() (store, bool, error) { return openStore(s) }, s.Logger())
	return host.Attachment{
		Name:  "history",
		Value: samples,
		Extend: func(p *config.Process) core.Extension {
			if _, _, err := s.FleetStore(); err != nil {
				return core.Extension{}
			}
			return core.Extension{Listener: r.counter(p.Name).listen}
		},
		Relayed: func(e *core.Event) {
			if e.Kind != eventkind.Finished {
				return
			}
			if _, shared, err := s.FleetStore(); err == nil && !shared { // otherwise the child writes to the store
				r.counter(e.Process).count(cmp.Or(e.Type, OtherType), e)
			}
		},
		Run:     samples.run,
		Close:   samples.close,
		Changes: answerChange,
	}, nil
}
