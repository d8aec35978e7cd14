package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// Stats is Service.Stats for an operator, to whom a missing count is not an error.
func Stats(ctx context.Context, s *host.Service, name string) (core.QueueStats, error) {
	return orUnknown(s.Stats(ctx, name))
}

// BrokerStats is Stats with the messages that will not run.
func BrokerStats(ctx context.Context, s *host.Service, name string) (core.QueueStats, error) {
	return orUnknown(s.BrokerStats(ctx, name))
}

// orUnknown makes all numbers nil if the driver cannot count, or if the broker is embedded in
// another program.
func orUnknown(stats core.QueueStats, err error) (core.QueueStats, error) {
	if errors.Is(err, host.ErrNoCounts) || errors.Is(err, host.ErrEmbedded) {
		return core.QueueStats{}, nil
	}
	return stats, err
}

// Overview samples the named processes once, or all enabled ones. Errors of brokers come with the result.
func Overview(ctx context.Context, s *host.Service, names []string) (all []ProcessStats, err error) {
	var picked []*config.Process
	for _, name := range names {
		process, err := s.Process(name)
		if err != nil {
			return nil, err
		}
		picked = append(picked, process)
	}
	if len(names) == 0 {
		picked = slices.DeleteFunc(slices.Clone(s.Config().Processes), func(p *config.Process) bool { return !p.Enabled })
	}
	if len(picked) == 0 && s.Config().Path == "" {
		return nil, host.Errorf(host.ErrInvalid, "name a queue, because a client without a config file knows none")
	}
	all = NewObserver(s, picked).SampleWithRate(ctx)
	for _, stats := range all {
		if stats.Err != nil {
			err = errors.Join(err, fmt.Errorf("count the jobs of %s: %w", stats.Process, stats.Err))
		}
	}
	return all, err
}
