package fleet

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
)

// overridesKey is a hash from "SETTING:PROCESS" to "REVISION VALUE", plus the field "revision" with
// the latest one. A revision is the store's time in microseconds.
//
// Hosts write back the settings that the store has lost, and the higher revision wins. So that
// this cannot undo a reset, the reset is stored as the value 0 for resetRetention.
const overridesKey = "fleet:overrides"

const (
	settingPaused      = "paused"
	settingConcurrency = "concurrency"

	maxSettings    = 1000
	resetRetention = 24 * time.Hour
)

var luaSettings = fmt.Sprintf(`
local maxSettings, retention = %d, %d
local function revisionOf(stored) return tonumber(string.match(stored or '', '^%%d+') or '0') end
local function expired(stored) return string.sub(stored, -2) == ' 0' and now() - revisionOf(stored) > retention * 1e6 end
local function nextRevision(after)
  return string.format('%%.0f', math.max(now(), after + 1, revisionOf(redis.call('HGET', key, 'revision')) + 1))
end
`, maxSettings, int(resetRetention.Seconds()))

var revisionScript = state.NewScript(`return redis.call('HGET', key, 'revision')`)

var setScript = state.NewScript(luaSettings + `
local field, value = ...
local all = redis.call('HGETALL', key)
for i = 1, #all, 2 do
  if expired(all[i + 1]) then redis.call('HDEL', key, all[i]) end
end
local old = redis.call('HGET', key, field)
if not old and redis.call('HLEN', key) > maxSettings then return value == '0' and '' or 'full' end
local revision = nextRevision(revisionOf(old))
write('HSET', key, field, revision .. ' ' .. value, 'revision', revision)
return ''`)

// mergeScript takes pairs of field and value. It returns how many it has restored, and the hash.
var mergeScript = state.NewScript(luaSettings + `
local known, restored = {...}, 0
for i = 1, #known, 2 do
  local field, stored = known[i], known[i + 1]
  local old = redis.call('HGET', key, field)
  if revisionOf(stored) > revisionOf(old) and (old or not expired(stored) and redis.call('HLEN', key) <= maxSettings) then
    write('HSET', key, field, stored, 'revision', nextRevision(revisionOf(stored)))
    restored = restored + 1
  end
end
local reply = redis.call('HGETALL', key)
reply[#reply + 1] = tostring(restored)
return reply`)

// instructions is a copy of the hash.
type instructions struct {
	revision  string
	stored    []string // pairs of field and value
	overrides map[string]processes.Override
	changedAt map[string]time.Time
}

func readRevision(ctx context.Context, store *state.Store) (string, error) {
	replies, err := store.Run(ctx, revisionScript, state.Call{Key: overridesKey})
	if err != nil {
		return "", err
	}
	return replies[0], nil
}

// readInstructions first restores the settings of known that are newer than those in the store.
func readInstructions(ctx context.Context, store *state.Store, known instructions) (_ instructions, restored int, _ error) {
	replies, err := store.Run(ctx, mergeScript, state.Call{Key: overridesKey, Args: known.stored})
	if err != nil {
		return instructions{}, 0, err
	}
	restored, err = strconv.Atoi(replies[len(replies)-1])
	return parseInstructions(replies[:len(replies)-1]), restored, err
}

// parseInstructions ignores the settings that it does not know or cannot read.
func parseInstructions(pairs []string) instructions {
	in := instructions{overrides: map[string]processes.Override{}, changedAt: map[string]time.Time{}}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[0] == "revision" {
			in.revision = pair[1]
			continue
		}
		setting, name, _ := strings.Cut(pair[0], ":")
		var revision int64
		var value int
		if _, err := fmt.Sscanf(pair[1], "%d %d", &revision, &value); err != nil || value < 0 || value > MaxConcurrency {
			continue
		}
		override := in.overrides[name]
		switch setting {
		case settingPaused:
			override.Paused = value != 0
		case settingConcurrency:
			override.Concurrency = value
		default:
			continue
		}
		if in.stored = append(in.stored, pair...); override != (processes.Override{}) {
			in.overrides[name] = override
		}
		if at := time.UnixMicro(revision).UTC(); at.After(in.changedAt[name]) {
			in.changedAt[name] = at
		}
	}
	return in
}

func writeSetting(ctx context.Context, store *state.Store, setting, process string, value int) error {
	replies, err := store.Run(ctx, setScript, state.Call{Key: overridesKey, Args: []string{setting + ":" + process, strconv.Itoa(value)}})
	if err == nil && replies[0] == "full" {
		return host.Errorf(host.ErrInvalid, "the store has %d overrides, which is the limit; one that is reset counts for another day", maxSettings)
	}
	return err
}
