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

func (s scripts) apply(ctx context.Context, p pace, requests []*request) error {
	calls := make([]state.Call, len(requests))
	interval, tolerance, limit := micros(p.interval), micros(p.tolerance), micros(horizon)
	script := bucketScript
	if p.perWindow > 0 {
		script = windowScript
		limit = strconv.Itoa(p.perWindow)
	}
	for i, r := range requests {
		args := []string{r.op, strconv.Itoa(len(r.jobs)), interval, tolerance, limit, r.receipt, state.NewOwner(), r.ranks}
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
