package jobcmd

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// openForMove opens the service of a move. The source may be a process that only the store remembers.
func openForMove(ctx context.Context, p *app.Program, flags moveFlags) (*wiring.Service, error) {
	service, err := p.OpenService()
	if err != nil {
		return nil, err
	}
	names := []string{flags.from, flags.to}
	if flags.process != "" {
		names = []string{flags.process}
	}
	isRemoved := service.Config().Process(names[0]) == nil
	if isRemoved && flags.abandon {
		return service, nil
	}
	if isRemoved && flags.from != "" {
		service, err = withRemovedProcess(ctx, p, service, flags)
		if err != nil {
			return nil, err
		}
	}
	_, err = p.Pick(service.Config(), names)
	return service, err
}

// withRemovedProcess replaces a service by one whose config has a removed process, if the store knows its queue.
func withRemovedProcess(ctx context.Context, p *app.Program, service *wiring.Service, flags moveFlags) (*wiring.Service, error) {
	all, _ := service.Addresses.OfRemoved(ctx, flags.from) // The process then stays unknown.
	var source *config.Process
	for _, old := range all {
		if old.Queue == nil {
			continue
		}
		counts, _ := old.Count(ctx) // The move reports an error.
		if old.GetsCopies && counts.Waiting > 0 && !flags.yes && !flags.DryRun {
			return nil, app.UsageErrorf("%s is not moved: %s", old.Address.Describe(), addresses.CopiesRemedy)
		}
		if source == nil || counts.Waiting+counts.Dead > 0 {
			source = old.Queue
		}
	}
	if source == nil {
		return service, nil
	}
	cfg := *service.Config()
	cfg.Processes = append(slices.Clone(cfg.Processes), source)
	service.Close()
	return p.Open(&cfg, p.ServiceOptions(host.RoleClient))
}
