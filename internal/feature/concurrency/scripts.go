package concurrency

import (
	"context"
	"embed"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

//go:embed lua/*.lua
var sources embed.FS

var (
	syncScript    = state.LoadScript(sources, "sync")
	usageScript   = state.LoadScript(sources, "usage")
	busiestScript = state.LoadScript(sources, "busiest")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) sync(ctx context.Context, owner string, sequence int, updates []update) ([]answer, error) {
	calls, args := make([]state.Call, len(updates)), make([]string, len(updates))
	shared := []string{owner, strconv.Itoa(sequence), micros(state.LeaseTime)}
	for i := range updates {
		args[i] = updates[i].encode()
		calls[i] = state.Call{Key: updates[i].key, Args: args[i : i+1], Shared: shared}
	}
	replies, err := s.Run(ctx, syncScript, calls...)
	answers := make([]answer, len(replies))
	for i, reply := range replies {
		n := numbers(reply)
		answers[i] = answer{
			granted: int(n[0]), running: int(n[1]), backlog: int(n[2]), cost: duration(n[3]),
			delay: duration(n[4]), spaced: int(n[5]), interval: duration(n[6]),
		}
	}
	return answers, err
}

// encode joins the numbers, because each argument of a script costs Redis more than a few digits.
func (u *update) encode() string {
	text := make([]byte, 0, 64)
	for _, n := range [...]int64{
		int64(u.running), int64(u.want), int64(u.waiting), int64(u.postpone), u.waited.Microseconds(), int64(u.ended), u.cost.Microseconds(),
		int64(u.rank), int64(u.limit),
	} {
		text = append(strconv.AppendInt(text, max(n, 0), 10), ' ')
	}
	if u.isRepaced {
		text = append(text, '!')
	}
	return string(text)
}

func (s scripts) usage(ctx context.Context, keys []listedKey) ([]KeyUsage, error) {
	calls := make([]state.Call, len(keys))
	for i, k := range keys {
		calls[i].Key = k.name
	}
	replies, err := s.Run(ctx, usageScript, calls...)
	usage := make([]KeyUsage, len(replies))
	for i, reply := range replies {
		n := numbers(reply)
		usage[i] = KeyUsage{Key: keys[i].value, Running: int(n[0]), Waiting: int(n[1]), Postponed: int(n[2])}
	}
	return usage, err
}

func (s scripts) offerBusiest(ctx context.Context, process string, keys []listedKey) error {
	_, err := s.Run(ctx, busiestScript, busiestCall(process, keys))
	return err
}

func (s scripts) busiest(ctx context.Context, process string) ([]listedKey, error) {
	replies, err := s.Run(ctx, busiestScript, busiestCall(process, nil))
	if err != nil {
		return nil, err
	}
	return parseBusiest(process, replies[0]), nil
}

// keyPrefix is what precedes the hash in keyName.
func keyPrefix(process string) string { return "concurrency:" + process + ":" }

func busiestCall(process string, offered []listedKey) state.Call {
	var lines strings.Builder
	for _, k := range offered {
		fmt.Fprintf(&lines, "%s %x %d\n", strings.TrimPrefix(k.name, keyPrefix(process)), k.value, k.load)
	}
	return state.Call{Key: keyPrefix(process) + "busiest", Args: []string{lines.String(), strconv.Itoa(maxListed), micros(listedFor)}}
}

func parseBusiest(process, list string) (keys []listedKey) {
	for line := range strings.Lines(list) {
		hash, rest, _ := strings.Cut(line, " ")
		encoded, _, _ := strings.Cut(rest, " ")
		value, _ := hex.DecodeString(encoded) // the script stores only hex
		keys = append(keys, listedKey{name: keyPrefix(process) + hash, value: string(value)})
	}
	return keys
}

// numbers parses a reply. Missing fields are 0.
func numbers(reply string) (n [7]int64) {
	for i := range n {
		var field string
		field, reply, _ = strings.Cut(reply, " ")
		if field != "" {
			n[i], _ = strconv.ParseInt(field, 10, 64) // our scripts print only integers
		}
	}
	return n
}

func micros(d time.Duration) string { return strconv.FormatInt(d.Microseconds(), 10) }

func duration(micros int64) time.Duration { return time.Duration(micros) * time.Microsecond }
