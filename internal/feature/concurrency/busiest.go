package concurrency

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	maxListed      = 50  // keys of one process
	maxValueBytes  = 100 // of a listed key
	reportInterval = time.Second
	listedFor      = 5 * reportInterval / 2
)

// Usage is the concurrency limit of one process and its busiest keys.
type Usage struct {
	Process string     `json:"process"`
	Limit   int        `json:"limit" doc:"Jobs that may run at once for each key, according to the config of the answering program."`
	By      string     `json:"by,omitempty" doc:"type or a meta key. Absent if the whole process has one limit."`
	Keys    []KeyUsage `json:"keys" nullable:"false" doc:"Up to 50 keys that have jobs, busiest first. A key can take a second to appear."`
}

// KeyUsage is the load on one key, across all hosts.
type KeyUsage struct {
	Key       string `json:"key" doc:"The job type or meta value, cut to 100 bytes. Empty without by, and for jobs that lack the value."`
	Running   int    `json:"running" doc:"Jobs that have a place."`
	Waiting   int    `json:"waiting" doc:"Jobs that wait for a place in a worker."`
	Postponed int    `json:"postponed" doc:"Estimate of the jobs that were postponed at the broker. It is too low for a long backlog, and excludes jobs that no worker has seen."`
}

func indexName(process string) string { return keyPrefix(process) + "busiest" }

// indexScript merges lines "name value load" into a process's list of busy keys, and returns
// the list. value is in hex. Each stored line also has its expiry.
var indexScript = state.NewScript(fmt.Sprintf("local most, listedFor = %d, %d", maxListed, listedFor.Microseconds()) + `
local offered, stored = ..., redis.call('GET', key) or ''
if offered == '' then return stored end
local lines, seen = {}, {}
local function add(text, name, load)
  if not seen[name] then
    seen[name], lines[#lines + 1] = true, {text, tonumber(load)}
  end
end
local expiry = string.format(' %.0f\n', now() + listedFor)
for text, name, load in offered:gmatch('((%x+) %x* (%d+))\n') do add(text .. expiry, name, load) end
for text, name, load, expires in stored:gmatch('((%x+) %x* (%d+) (%d+)\n)') do
  if tonumber(expires) > now() then add(text, name, load) end
end
table.sort(lines, function(a, b) return a[2] > b[2] end)
local kept = {}
for i = 1, math.min(#lines, most) do kept[i] = lines[i][1] end
set(key, table.concat(kept), 'PX', listedFor / 1000)
return ''`)

// readScript replies "running waiting postponed".
var readScript = state.NewScript(prelude + `
local running, waiting = 0, 0
for _, _, _, n, lease, w, _, claim in (stored or ''):gmatch(entry) do
  if tonumber(lease) > t then running = running + n end
  if tonumber(claim) > t then waiting = waiting + w end
end
return string.format('%.0f %.0f %.0f', running, waiting, postponed())`)

// report offers the holder's busiest keys to the list, at most once per reportInterval.
func (h *holder) report(ctx context.Context) {
	if lines := h.busiest(); lines != "" {
		_, _ = h.store.Run(ctx, indexScript, state.Call{Key: indexName(h.process), Args: []string{lines}}) // the store logs errors
	}
}

func (h *holder) busiest() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.By == "" || time.Since(h.reportedAt) < reportInterval {
		return ""
	}
	h.reportedAt = time.Now()
	keys := slices.SortedFunc(maps.Values(h.keys), func(a, b *key) int { return cmp.Compare(b.load(), a.load()) })
	var lines strings.Builder
	for _, k := range keys[:min(len(keys), maxListed)] {
		lines.WriteString(indexLine(h.process, k))
	}
	return lines.String()
}

func (k *key) load() int { return k.last.running + k.last.backlog }

func indexLine(process string, k *key) string {
	return fmt.Sprintf("%s %x %d\n", strings.TrimPrefix(k.name, keyPrefix(process)), core.CutText(k.value, maxValueBytes), k.load())
}

// parseIndex returns a call of readScript and the value for each listed key.
func parseIndex(process, index string) (calls []state.Call, values []string) {
	for line := range strings.Lines(index) {
		hash, rest, _ := strings.Cut(line, " ")
		encoded, _, _ := strings.Cut(rest, " ")
		value, _ := hex.DecodeString(encoded) // the script stores only hex
		calls, values = append(calls, state.Call{Key: keyPrefix(process) + hash}), append(values, string(value))
	}
	return calls, values
}

// keyPrefix is what precedes the hash in keyName.
func keyPrefix(process string) string { return "concurrency:" + process + ":" }

// List returns the usage of the named process, or with an empty name that of all processes with a
// concurrency limit.
func List(ctx context.Context, s *host.Service, name string) ([]Usage, error) {
	selected := s.Config().Processes
	if name != "" {
		p, err := s.Process(name)
		if err != nil {
			return nil, err
		}
		if selected = []*config.Process{p}; p.ConcurrencyLimit.Limit == 0 {
			return nil, host.Errorf(errors.ErrUnsupported, "process %s has no concurrency limit", p.Name)
		}
	}
	all := []Usage{}
	for _, p := range selected {
		if p.ConcurrencyLimit.Limit == 0 {
			continue
		}
		store, err := readStore(s)
		if err != nil {
			return nil, err
		}
		keys, err := readKeys(ctx, store, p.Name, p.ConcurrencyLimit.By)
		if err != nil {
			return nil, fmt.Errorf("read the concurrency limit of %s: %w", p.Name, err)
		}
		all = append(all, Usage{p.Name, p.ConcurrencyLimit.Limit, p.ConcurrencyLimit.By, keys})
	}
	return all, nil
}

func readStore(s *host.Service) (*state.Store, error) {
	if cfg := s.StateConfig().State; cfg != nil && cfg.Transport == "" && s.Role() != host.RoleHost {
		return nil, host.Errorf(errors.ErrUnsupported, "the state store is in the memory of the host: ask its REST API, or set state.transport")
	}
	return s.State()
}

func readKeys(ctx context.Context, store *state.Store, process, by string) ([]KeyUsage, error) {
	calls, values := []state.Call{{Key: keyName(process, "")}}, []string{""}
	if by != "" {
		index, err := store.Run(ctx, indexScript, state.Call{Key: indexName(process), Args: []string{""}})
		if err != nil {
			return nil, err
		}
		calls, values = parseIndex(process, index[0])
	}
	replies, err := store.Run(ctx, readScript, calls...)
	keys := []KeyUsage{}
	for i, reply := range replies {
		if n := numbers(reply); n[0]+n[1]+n[2] > 0 {
			keys = append(keys, KeyUsage{values[i], int(n[0]), int(n[1]), int(n[2])})
		}
	}
	slices.SortFunc(keys, func(a, b KeyUsage) int {
		return cmp.Or(cmp.Compare(b.Running+b.Waiting+b.Postponed, a.Running+a.Waiting+a.Postponed), cmp.Compare(a.Key, b.Key))
	})
	return keys, err
}
