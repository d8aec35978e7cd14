package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

const (
	heartbeatInterval = 3 * time.Second
	lostAfter         = 10 * time.Second
	hostRetention     = 15 * time.Minute
	maxHosts          = 1000

	// A longer time without any heartbeat or reader may have been an outage of the store.
	maxContactGap = 5 * time.Second
	// reconnectTime is how long a host may need to report again after an outage.
	reconnectTime = 3 * time.Second
)

// hostsKey is a hash from host id to "TIME JSON". KEY:seen sorts the ids by time. KEY:contact has
// the time of the latest call, and the start and end of the latest gap between calls.
const hostsKey = "fleet:{hosts}"

// heartbeat is the stored form of a host.
type heartbeat struct {
	HostStatus
	ConfigParts map[string]string `json:"config_parts"`
}

var luaContact = fmt.Sprintf(`
local retention, maxHosts, maxGap, seen = %d, %d, %d, key .. ':seen'
local time = math.floor(now() / 1000)
local stamp = string.format('%%.0f', time)
local function contact()
  local last, from, to = string.match(redis.call('GET', key .. ':contact') or '', '^(%%d+) (%%d+) (%%d+)$')
  if not last or time - tonumber(last) > maxGap then from, to = last or '0', stamp end
  redis.pcall('SET', key .. ':contact', stamp .. ' ' .. from .. ' ' .. to, 'PX', 86400000)
  return from, to
end
`, hostRetention.Milliseconds(), maxHosts, maxContactGap.Milliseconds())

// At the limit, a new host replaces the one that has been lost for longest.
var beatScript = state.NewScript(luaContact + `
local id, body, lostAfter = ...
local full = not redis.call('ZSCORE', seen, id) and redis.call('ZCARD', seen) >= maxHosts
local before = string.format('%.0f', time - (full and tonumber(lostAfter) or retention))
local expired = redis.call('ZRANGE', seen, '-inf', before, 'BYSCORE', 'LIMIT', 0, full and 1 or 20)
if #expired > 0 then
  redis.call('HDEL', key, unpack(expired))
  redis.call('ZREM', seen, unpack(expired))
elseif full then
  return ''
end
write('HSET', key, id, stamp .. ' ' .. body)
redis.call('ZADD', seen, stamp, id)
redis.call('PEXPIRE', key, retention)
redis.call('PEXPIRE', seen, retention)
contact()
return ''`)

var leaveScript = state.NewScript(`
redis.call('HDEL', key, (...))
redis.call('ZREM', key .. ':seen', (...))
return ''`)

var hostsScript = state.NewScript(luaContact + `
local all = redis.call('HGETALL', key)
local reply = {stamp, contact()}
for i = 2, #all, 2 do reply[#reply + 1] = all[i] end
return reply`)

func writeHeartbeat(ctx context.Context, store *state.Store, beat heartbeat) error {
	body, err := json.Marshal(beat)
	if err != nil {
		return err
	}
	_, err = store.Run(ctx, beatScript, state.Call{Key: hostsKey, Args: []string{beat.ID, string(body), strconv.FormatInt(lostAfter.Milliseconds(), 10)}})
	return err
}

func removeHeartbeat(ctx context.Context, store *state.Store, id string) error {
	_, err := store.Run(ctx, leaveScript, state.Call{Key: hostsKey, Args: []string{id}})
	return err
}

// roster is the list of hosts at one moment of the store's clock.
type roster struct {
	at             time.Time
	gapFrom, gapTo time.Time // the latest time in which the store may have been down
	hosts          []heartbeat
}

func readRoster(ctx context.Context, store *state.Store) (roster, error) {
	replies, err := store.Run(ctx, hostsScript, state.Call{Key: hostsKey})
	if err != nil {
		return roster{}, err
	}
	r := roster{at: parseMillis(replies[0]), gapFrom: parseMillis(replies[1]), gapTo: parseMillis(replies[2])}
	for _, stored := range replies[3:] {
		if beat, ok := parseHeartbeat(stored, r.at); ok {
			r.hosts = append(r.hosts, beat)
		}
	}
	slices.SortFunc(r.hosts, func(a, b heartbeat) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.PID, b.PID), cmp.Compare(a.ID, b.ID))
	})
	return r, nil
}

// parseHeartbeat rejects a value that is unreadable or past its retention.
func parseHeartbeat(stored string, now time.Time) (beat heartbeat, ok bool) {
	stamp, body, _ := strings.Cut(stored, " ")
	seen := parseMillis(stamp)
	if now.Sub(seen) > hostRetention || json.Unmarshal([]byte(body), &beat) != nil {
		return beat, false
	}
	beat.SeenAt, beat.StartedAt = seen, seen.Add(-time.Duration(beat.UptimeSeconds*float64(time.Second))).Round(time.Second)
	if now.Sub(seen) > lostAfter {
		beat.Health = HealthLost
	}
	return beat, true
}

func parseMillis(text string) time.Time {
	n, _ := strconv.ParseInt(text, 10, 64) // 0 is long ago
	return time.UnixMilli(n).UTC()
}

// reconnecting reports whether hosts may be silent only because the store has just come back.
func (r roster) reconnecting() bool {
	if since := r.at.Sub(r.gapTo); since < 0 || since >= reconnectTime {
		return false
	}
	if len(r.hosts) == 0 { // the store may have lost or expired them
		return r.gapTo.Sub(r.gapFrom) > hostRetention-lostAfter
	}
	return slices.ContainsFunc(r.hosts, func(h heartbeat) bool {
		return h.Health == HealthLost && r.gapFrom.Sub(h.SeenAt) <= lostAfter
	})
}
