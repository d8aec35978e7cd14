package ratelimit

import (
	"context"
	"embed"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

//go:embed lua/*.lua
var sources embed.FS

var (
	bucketScript = state.LoadScript(sources, "bucket")
	windowScript = state.LoadScript(sources, "window")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) apply(ctx context.Context, requests []*request) error {
	calls := make([]state.Call, len(requests))
	script, limit := bucketScript, micros(horizon)
	for i, r := range requests {
		if r.perWindow > 0 {
			script = windowScript
			limit = strconv.Itoa(r.perWindow)
		}
		args := []string{r.op, strconv.Itoa(len(r.jobs)), micros(r.interval), micros(r.tolerance), limit, r.receipt, state.NewOwner(), r.ranks}
		calls[i] = state.Call{Key: r.key, Args: args}
	}
	replies, err := s.Run(ctx, script, calls...)
	for i, reply := range replies {
		r, fields := requests[i], strings.Fields(reply)
		r.granted = int(number(fields[0]))
		r.wait = time.Duration(number(fields[1])) * time.Microsecond
		r.receipt = fields[2]
	}
	return err
}

func number(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	return n
}

func micros(d time.Duration) string { return strconv.FormatFloat(float64(d)/1e3, 'f', -1, 64) }
