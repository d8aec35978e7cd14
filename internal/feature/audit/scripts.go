package audit

import (
	"context"
	"embed"
	"encoding/json"
	"strconv"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/state"
)

// keyPrefix is followed by the name of a list; see lua/write.lua.
const keyPrefix = "audit:v1:{trail}:"

//go:embed lua/*.lua
var sources embed.FS

var (
	writeScript = state.LoadScript(sources, "write")
	readScript  = state.LoadScript(sources, "read")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) write(ctx context.Context, to list, entries []Entry) error {
	args := []string{strconv.Itoa(to.limit), retentionMillis()}
	for _, e := range entries {
		body, err := json.Marshal(e)
		if err != nil {
			return err
		}
		args = append(args, e.ID, string(body))
	}
	_, err := s.Run(ctx, writeScript, state.Call{Key: keyPrefix + to.name, Args: args})
	return err
}

// read leaves out the entries that it cannot decode.
func (s scripts) read(ctx context.Context, from []list) (entries []Entry, err error) {
	calls := slicex.Map(from, func(l list) state.Call { return state.Call{Key: keyPrefix + l.name, Args: []string{retentionMillis()}} })
	bodies, err := s.Run(ctx, readScript, calls...)
	for _, body := range bodies {
		var e Entry
		if json.Unmarshal([]byte(body), &e) == nil {
			entries = append(entries, e)
		}
	}
	return entries, err
}

func retentionMillis() string { return strconv.FormatInt(retention.Milliseconds(), 10) }
