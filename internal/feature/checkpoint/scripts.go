package checkpoint

import (
	"context"
	"embed"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/state"
)

//go:embed lua/*.lua
var sources embed.FS

var (
	readScript   = state.LoadScript(sources, "read")
	writeScript  = state.LoadScript(sources, "write")
	removeScript = state.LoadScript(sources, "remove")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) read(ctx context.Context, keys []string) ([]record, error) {
	replies, err := s.Run(ctx, readScript, callsOf(keys)...)
	records := slicex.Map(replies, parseRecord)
	return records, err
}

// parseRecord reads the text that write.lua has stored.
func parseRecord(text string) (r record) {
	fields := strings.SplitN(text, " ", 6)
	if len(fields) < 6 {
		return r
	}
	r.Saves, _ = strconv.ParseInt(fields[2], 10, 64)
	r.created, _ = strconv.ParseInt(fields[3], 10, 64)
	r.Returns, _ = strconv.Atoi(fields[4])
	if fields[5] != "" {
		r.Value = []byte(fields[5])
	}
	return r
}

func (s scripts) write(ctx context.Context, writes []write) ([]result, error) {
	shared := []string{formatInt(lifetime.Milliseconds())}
	calls := make([]state.Call, len(writes))
	for i, w := range writes {
		args := []string{
			w.owner, formatInt(w.age.Microseconds()), strconv.FormatBool(w.mayTake),
			formatInt(w.Saves), formatInt(w.created), strconv.Itoa(w.Returns), string(w.Value),
		}
		calls[i] = state.Call{Key: w.key, Args: args, Shared: shared}
	}
	replies, err := s.Run(ctx, writeScript, calls...)
	results := slicex.Map(replies, func(reply string) result { return result(reply) })
	return results, err
}

func (s scripts) remove(ctx context.Context, keys []string) error {
	_, err := s.Run(ctx, removeScript, callsOf(keys)...)
	return err
}

func callsOf(keys []string) []state.Call {
	return slicex.Map(keys, func(key string) state.Call { return state.Call{Key: key} })
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }
