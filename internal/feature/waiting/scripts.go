package waiting

import (
	"context"
	"embed"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

//go:embed lua/*.lua
var sources embed.FS

var (
	writeScript = state.LoadScript(sources, "write")
	readScript  = state.LoadScript(sources, "read")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func keyOf(process string) string { return "waiting:1:{" + process + "}" }

func (s scripts) write(ctx context.Context, process, owner string, r report) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	lifetime := strconv.FormatInt(r.lifetime().Milliseconds(), 10)
	_, err = s.Run(ctx, writeScript, state.Call{Key: keyOf(process), Args: []string{owner, lifetime, string(text)}})
	return err
}

func (s scripts) read(ctx context.Context, process string) (all []report, err error) {
	lines, err := s.Run(ctx, readScript, state.Call{Key: keyOf(process)})
	for _, line := range lines {
		age, text, _ := strings.Cut(line, " ")
		var r report
		if json.Unmarshal([]byte(text), &r) != nil {
			continue
		}
		millis, _ := strconv.ParseInt(age, 10, 64)
		r.age = time.Duration(millis) * time.Millisecond
		all = append(all, r)
	}
	return all, err
}
