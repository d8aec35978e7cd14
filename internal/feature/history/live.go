package history

import (
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// liveBuckets is the number of the shortest buckets behind a current rate.
const liveBuckets = 2

// settleMicros is how long a bucket's last writes may take to arrive.
const settleMicros = 250_000

var liveScript = state.NewScript(fmt.Sprintf(`
local step, count, settle, field = %d, %d, %d, %q`, resolutions[0].step, liveBuckets, settleMicros, totalField) + `
local current, text = math.floor((now() - settle) / 1e6 / step), ''
for index = current - count, current - 1 do
  text = text .. (redis.call('HGET', string.format('%s:%.0f:%.0f', key, step, index), field) or '')
end
if text == '' and redis.call('GET', key .. ':sampled') then return ',' end -- idle hosts
return text`)

// Live returns the figures of all hosts for the last few seconds, by process. It omits processes
// that no host reports. The error wraps errors.ErrUnsupported if hosts share no store.
func Live(ctx context.Context, s *host.Service, processes []string) (map[string]Figures, error) {
	store, shared, err := s.FleetStore()
	if err != nil {
		return nil, err
	} else if !shared {
		return nil, host.Errorf(errors.ErrUnsupported, "hosts share no state store")
	} else if err := store.Responsive(); err != nil {
		return nil, err
	}
	return readLive(ctx, store, processes)
}

func readLive(ctx context.Context, store *state.Store, processes []string) (map[string]Figures, error) {
	calls := make([]state.Call, len(processes))
	for i, name := range processes {
		calls[i].Key = keyOf(name)
	}
	replies, err := store.Run(ctx, liveScript, calls...)
	live := map[string]Figures{}
	for i, text := range replies {
		if text != "" {
			var t tally
			t.addEncoded(text)
			live[processes[i]] = t.figures(float64(liveBuckets * resolutions[0].step))
		}
	}
	return live, err
}
