package schedule

import (
	"context"
	"strconv"

	"github.com/goconsumer/consumer/internal/state"
)

// pauseAction is an argument of pauseScript.
type pauseAction string

const (
	readPause pauseAction = "read"
	setPause  pauseAction = "pause"
	endPause  pauseAction = "resume"
)

// pauseScript keeps "paused", or the time of the last resume. It uses only string commands, as
// everything does that a schedule of the config needs.
var pauseScript = state.NewScript(`
local action, value = ..., redis.call('GET', key)
if action == 'pause' then
  value = 'paused'
elseif action == 'resume' and value == 'paused' then
  value = string.format('%.0f', math.floor(now() / 1000))
else
  return value
end
set(key, value)
return value`)

// pauseState applies an action to a schedule of the config, whatever its timing. No tick up to
// resumed, in Unix milliseconds, is to be published.
func pauseState(ctx context.Context, store *state.Store, name string, action pauseAction) (paused bool, resumed int64, err error) {
	replies, err := store.Run(ctx, pauseScript, state.Call{Key: state.Key("schedule", name, "") + ":pause", Args: []string{string(action)}})
	if err != nil {
		return false, 0, err
	}
	resumed, _ = strconv.ParseInt(replies[0], 10, 64) // 0 unless it was resumed
	return replies[0] == "paused", resumed, nil
}
