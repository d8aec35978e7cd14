package workflowcmd

import (
	"context"
	"encoding/json"
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/wiring"
)

// scheduleFlags holds the flags that define a schedule.
type scheduleFlags struct {
	cmd     *cobra.Command
	entry   schedule.Schedule
	payload string
	meta    []string
}

func addScheduleFlags(cmd *cobra.Command) *scheduleFlags {
	s, f := &scheduleFlags{cmd: cmd}, cmd.Flags()
	f.StringVar(&s.entry.Cron, "cron", "", "five cron fields, six with leading seconds, or a shortcut such as @daily")
	f.StringVar(&s.entry.Timezone, "timezone", "", "IANA time zone of --cron; a new schedule defaults to UTC")
	app.DurationVar(f, &s.entry.Every, "every", 0, "interval in whole seconds, instead of --cron")
	f.StringVar((*string)(&s.entry.Missed), "missed", "", "ticks to publish when over a minute late: latest, all or skip; a new schedule defaults to latest")
	app.AddProcessFlag(cmd, &s.entry.Process, "its queue gets the jobs")
	app.AddJobTypeFlag(cmd, &s.entry.Type)
	app.AddPayloadFlag(cmd, &s.payload, "")
	app.AddMetaFlag(cmd, &s.meta)
	return s
}

// parse completes the entry with --payload and --meta.
func (s *scheduleFlags) parse(ctx context.Context) error {
	if s.cmd.Flags().Changed("payload") {
		const maxInput = 1 << 20 // the file may be indented
		text, err := app.ReadPayload(ctx, s.payload, s.cmd.InOrStdin(), maxInput)
		if err != nil {
			return err
		}
		if !json.Valid([]byte(text)) {
			return app.UsageErrorf(`--payload is not valid JSON: write --payload='{"id":7}' or --payload=@FILE`)
		}
		s.entry.Payload = json.RawMessage(text)
	}
	s.entry.Meta = map[string]any{}
	for _, pair := range s.meta {
		key, text, ok := strings.Cut(pair, "=")
		if !ok {
			return app.UsageErrorf("--meta=%q is not k=v", pair)
		}
		s.entry.Meta[key] = app.MetaValue(key, text)
		if err := jobrequest.SetMeta(&core.Job{}, key, s.entry.Meta[key]); err != nil {
			return app.UsageErrorf("--meta %s: %w", pair, err)
		}
	}
	return nil
}

// apply copies the flags that were given. One kind of timing replaces the other.
func (s *scheduleFlags) apply(entry *schedule.Schedule) {
	given := s.cmd.Flags().Changed
	if given("cron") || given("every") {
		entry.Cron = s.entry.Cron
		entry.Every = s.entry.Every
	}
	if given("timezone") || given("every") {
		entry.Timezone = s.entry.Timezone
	}
	if given("missed") {
		entry.Missed = s.entry.Missed
	}
	if given("process") {
		entry.Process = s.entry.Process
	}
	if given("type") {
		entry.Type = s.entry.Type
	}
	if given("payload") {
		entry.Payload = s.entry.Payload
	}
	maps.Copy(entry.Meta, s.entry.Meta)
}

func schedulesCreateCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME (--cron=EXPR | --every=DURATION) --process=NAME --type=TYPE",
		Short: "Create a run-time schedule",
		Example: `  consumer schedules create report-42 --cron='0 6 * * MON' --timezone=Europe/Berlin --process=reports --type=report.build --payload='{"customer":42}'
  consumer schedules create poll-42 --every=10m --process=feeds --type=feed.poll --replace`,
	}
	flags := addScheduleFlags(cmd)
	replace := cmd.Flags().Bool("replace", false, "replace a run-time schedule of the same name")
	return showingSchedule(p, cmd, func(ctx context.Context, service *wiring.Service, name string) (schedule.Status, error) {
		err := flags.parse(ctx)
		switch {
		case err != nil:
			return schedule.Status{}, err
		case flags.entry.Process == "":
			return schedule.Status{}, app.UnnamedProcessError(service.Config())
		case flags.entry.Type == "":
			return schedule.Status{}, app.UsageErrorf("--type is missing")
		}
		flags.entry.Name = name
		if *replace {
			return service.Schedules.Save(ctx, flags.entry)
		}
		return service.Schedules.Create(ctx, flags.entry)
	})
}

func schedulesUpdateCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update NAME",
		Short:   "Change the given fields of a run-time schedule",
		Example: "  consumer schedules update report-42 --cron='0 7 * * MON'",
	}
	flags := addScheduleFlags(cmd)
	return showingSchedule(p, cmd, func(ctx context.Context, service *wiring.Service, name string) (schedule.Status, error) {
		if err := flags.parse(ctx); err != nil {
			return schedule.Status{}, err
		}
		return service.Schedules.Update(ctx, name, flags.apply)
	})
}
