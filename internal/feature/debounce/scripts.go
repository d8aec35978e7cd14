package debounce

import (
	"context"
	"embed"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

//go:embed lua/*.lua
var sources embed.FS

var (
	numberScript  = state.LoadScript(sources, "number")
	confirmScript = state.LoadScript(sources, "confirm")
	admitScript   = state.LoadScript(sources, "admit")
	finishScript  = state.LoadScript(sources, "finish")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) number(ctx context.Context, jobs []newJob) ([]numbered, error) {
	calls := make([]state.Call, len(jobs))
	for i, job := range jobs {
		calls[i] = state.Call{Key: job.key, Args: []string{formatMicros(job.wait), formatMicros(job.maxWait)}}
	}
	replies, err := s.Run(ctx, numberScript, calls...)
	var all []numbered
	for pair := range slices.Chunk(replies, 2) {
		all = append(all, numbered{sequence: parseNumber(pair[0]), delay: time.Duration(parseNumber(pair[1])) * time.Microsecond})
	}
	return all, err
}

func (s scripts) confirm(ctx context.Context, jobs []storedJob) error {
	calls := make([]state.Call, len(jobs))
	for i, job := range jobs {
		calls[i] = state.Call{Key: job.key, Args: []string{formatNumber(job.sequence), formatNumber(job.publish), job.id}}
	}
	_, err := s.Run(ctx, confirmScript, calls...)
	return err
}

func (s scripts) admit(ctx context.Context, jobs []storedJob, tokens []string) ([]verdict, error) {
	calls, lease := make([]state.Call, len(jobs)), []string{strconv.FormatInt(state.LeaseTime.Milliseconds(), 10)}
	for i, job := range jobs {
		calls[i] = state.Call{Key: job.key, Args: []string{formatNumber(job.sequence), formatNumber(job.publish), job.id, tokens[i]}, Shared: lease}
	}
	replies, err := s.Run(ctx, admitScript, calls...)
	verdicts := make([]verdict, len(replies))
	for i, reply := range replies {
		switch {
		case strings.HasPrefix(reply, "S"):
			verdicts[i] = verdict{superseded: true, latestID: reply[1:]}
		case reply == "R":
			verdicts[i].repeated = true
		case reply == "W":
			verdicts[i].inUse = true
		default:
			verdicts[i].sequence = parseNumber(reply)
		}
	}
	return verdicts, err
}

func (s scripts) finish(ctx context.Context, ends []deliveryEnd) error {
	calls := make([]state.Call, len(ends))
	for i, end := range ends {
		calls[i] = state.Call{Key: end.key, Args: []string{formatNumber(end.sequence), string(end.ending), end.owner}}
	}
	_, err := s.Run(ctx, finishScript, calls...)
	return err
}

func formatMicros(d time.Duration) string { return strconv.FormatInt(d.Microseconds(), 10) }
