package history

import (
	"context"
	"embed"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/state"
)

// maxReadBuckets is the most buckets in one call.
const maxReadBuckets = 200

//go:embed lua/*.lua
var sources embed.FS

var (
	addScript    = state.LoadScript(sources, "add")
	claimScript  = state.LoadScript(sources, "claim")
	sampleScript = state.LoadScript(sources, "sample")
	seedScript   = state.LoadScript(sources, "seed")
	readScript   = state.LoadScript(sources, "read")
	totalsScript = state.LoadScript(sources, "totals")
)

// scripts is the store on Redis. lua/buckets.lua describes its keys.
type scripts struct{ *state.Store }

func keyOf(process string) string { return "history:{" + url.PathEscape(process) + "}" }

func bucketSuffix(step, index int64) string { return ":" + itoa(step) + ":" + itoa(index) }

func bucketSuffixes(step, first, last int64) (suffixes []string) {
	for index := first; index <= last; index++ {
		suffixes = append(suffixes, bucketSuffix(step, index))
	}
	return suffixes
}

// callAt returns a call that starts with the resolutions, and declares the buckets of a time on
// this host's clock. The script asks for others if the store's clock differs.
func callAt(process string, at time.Time, args ...string) state.Call {
	call := state.Call{Key: keyOf(process), Args: append([]string{""}, args...)}
	for _, r := range resolutions {
		call.Keys = append(call.Keys, bucketSuffix(r.step, at.Unix()/r.step))
		call.Args[0] += fmt.Sprintf("%d/%d ", r.step, r.span)
	}
	return call
}

// add sends the write's age, so that only the store's clock counts.
func (s scripts) add(ctx context.Context, process, writer string, w write) error {
	writersTTL := resolutions[len(resolutions)-1].span * 1000
	call := callAt(process, w.at, itoa(maxWriters), itoa(writersTTL), itoa(maxTypes), OtherType,
		writer, itoa(w.sequence), itoa(time.Since(w.at).Microseconds()), w.total)
	call.Args = append(call.Args, w.types...)
	_, err := s.Run(ctx, addScript, call)
	return err
}

func (s scripts) claimSamples(ctx context.Context, processes []string) ([]bool, error) {
	args := []string{itoa(claimInterval.Microseconds()), itoa(sampleLifetime.Milliseconds())}
	calls := slicex.Map(processes, func(process string) state.Call { return state.Call{Key: keyOf(process), Args: args} })
	replies, err := s.Run(ctx, claimScript, calls...)
	claimed := slicex.Map(replies, func(reply string) bool { return reply != "" })
	return claimed, err
}

// addSamples sends one call at a time, because only a single call can ask for other buckets.
func (s scripts) addSamples(ctx context.Context, samples map[string]Backlog) error {
	for process, sample := range samples {
		_, err := s.Run(ctx, sampleScript, callAt(process, time.Now(), sample.encode()))
		if err != nil {
			return err
		}
	}
	return nil
}

func (s scripts) seed(ctx context.Context, process string, values []seeded) error {
	calls := make([]state.Call, len(values))
	for i, v := range values {
		calls[i] = state.Call{Key: keyOf(process) + bucketSuffix(v.step, v.index), Args: []string{v.series, v.encoded, itoa(v.lifetime.Milliseconds())}}
	}
	_, err := s.Run(ctx, seedScript, calls...)
	return err
}

func (s scripts) scan(ctx context.Context, process string, step, first, last int64, series string, visit func(index int64, series, encoded string)) error {
	for first <= last {
		end := min(last, first+maxReadBuckets-1)
		call := state.Call{Key: keyOf(process), Keys: bucketSuffixes(step, first, end), Args: []string{itoa(step), itoa(first), itoa(end), series}}
		replies, err := s.Run(ctx, readScript, call)
		if err != nil {
			return err
		}
		for triple := range slices.Chunk(replies[1:], 3) {
			index, err := strconv.ParseInt(triple[0], 10, 64)
			if err != nil {
				return err
			}
			visit(index, triple[1], triple[2])
		}
		first, err = strconv.ParseInt(replies[0], 10, 64)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s scripts) totals(ctx context.Context, processes []string, step, first, last int64) ([]*tally, error) {
	buckets := bucketSuffixes(step, first, last)
	calls := slicex.Map(processes, func(process string) state.Call { return state.Call{Key: keyOf(process), Keys: buckets, Args: buckets} })
	replies, err := s.Run(ctx, totalsScript, calls...)
	totals := make([]*tally, len(replies))
	for i, text := range replies {
		if text != "" {
			totals[i] = new(tally)
			totals[i].addEncoded(text)
		}
	}
	return totals, err
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
