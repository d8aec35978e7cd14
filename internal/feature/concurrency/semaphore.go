package concurrency

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

const (
	// claimTime is how long a refused holder counts as waiting. It asks again sooner.
	claimTime = 750 * time.Millisecond
	// patience is how long a holder waits before a freed place is kept for it. Until then the
	// holder that frees a place may reuse it, which is quicker.
	patience = 500 * time.Millisecond

	// firstGuess is the run time that is assumed before a job of the key has ended, unless the
	// holder's other jobs were quicker or the key's have already run longer.
	firstGuess = 25 * time.Millisecond
	// minDelay is the shortest postponement.
	minDelay = 100 * time.Millisecond
	// A job is postponed for at most as long as its key has been full, within these bounds, so
	// a wrong estimate idles the key no longer than that. guessHorizon replaces minHorizon while
	// run times are unknown.
	guessHorizon, minHorizon, maxHorizon = 10 * time.Second, 30 * time.Second, 15 * time.Minute
)

// prelude parses a key. Its value is a header and an entry for each holder, with times in
// microseconds on the store's clock:
//
//	cost freed full refused tail interval;holder sequence running lease waiting since claim;...
//
//	cost            moving average of how long a job has its place; 0 = unknown
//	freed           when a job last ended
//	full, refused   the first and the latest refusal of the current busy period
//	tail, interval  the next return time for a postponed job, and the spacing of the last ones
//	lease, claim    when running and waiting stop counting
//	since           from when the holder has waited without getting a place
var prelude = fmt.Sprintf(`
local leaseTime, claimTime, patience, minDelay = %d, %d, %d, %d
local guessHorizon, minHorizon, maxHorizon = %d, %d, %d`,
	state.LeaseTime.Microseconds(), claimTime.Microseconds(), patience.Microseconds(), minDelay.Microseconds(),
	guessHorizon.Microseconds(), minHorizon.Microseconds(), maxHorizon.Microseconds()) + `
local t, min, max, tonumber = now(), math.min, math.max, tonumber
local stored = redis.call('GET', key)
local cost, freed, full, refused, tail, interval = 0, t, 0, 0, 0, 0
if stored then
  cost, freed, full, refused, tail, interval = stored:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+)')
  cost, freed, full, refused, tail, interval = tonumber(cost), tonumber(freed), tonumber(full), tonumber(refused), tonumber(tail), tonumber(interval)
end
local entry = '(;(%w+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+))'
local function postponed() return tail > t and math.ceil((tail - t) / max(interval, 1)) or 0 end
`

// syncScript replaces a holder's entry. Its arguments and replies are the fields of update and
// answer. A call that timed out can arrive after a later one, so it is ignored if its sequence
// number is lower. If the entry is gone by then, the call only blocks places for one lease.
//
// Postponed jobs return a fifth faster than they can run: one that is early is postponed again,
// while one that is late leaves a place empty.
var syncScript = state.NewScript(`
local holder, sequence, limit, running, want, waiting, waited, ended, sample, postpone = ...` + prelude + `
limit, running, want, waiting, ended, postpone = tonumber(limit), tonumber(running), tonumber(want), tonumber(waiting), tonumber(ended), tonumber(postpone)
local since, claim, entries, expires, taken, ahead, queued = t - waited, 0, '', 0, 0, 0, 0
if stored then
  for text, h, s, n, lease, w, from, claimed in stored:gmatch(entry) do
    lease, claimed = tonumber(lease), tonumber(claimed)
    if h == holder then
      if tonumber(s) > tonumber(sequence) then return '0 0 0 0 0 0' end
      claim = claimed
    elseif lease > t or claimed > t then
      entries, expires = entries .. text, max(expires, lease, claimed)
      if lease > t then taken = taken + n end
      if claimed > t then queued = queued + w end
      if claimed > t and tonumber(from) < min(since, t - patience) then ahead = ahead + 1 end
    end
  end
end

local granted = max(min(want, limit - taken - running - ahead), 0)
running, waiting = running + granted, waiting - granted
if granted > 0 then since = t end
if ended > 0 then -- an outlier raises the average only a little
  sample = max(tonumber(sample), 1)
  cost, freed = cost == 0 and sample or cost + (min(sample, 4 * cost) - cost) * min(ended / 8, 1), t
end
if granted < want then
  if t - refused > 1e6 then full, tail = t, 0 end -- the jobs that were postponed left a gap
  refused, claim = t, t + claimTime
end
if waiting == 0 then claim = 0 end

local estimate, horizon, delay, spaced = cost, max(t - full, minHorizon), 0, 0
if cost == 0 or t - freed > 2 * cost then
  estimate, horizon = max(t - freed, cost == 0 and tonumber(sample) or 0), max(t - freed, guessHorizon)
end
if postpone > 0 then
  local pace = max(estimate / limit / 1.2, 1)
  if tail > t and pace < interval / 2 then tail = t + (tail - t) * pace / interval end
  local last = max(tail, t + min(horizon, maxHorizon))
  local at = min(max(tail, t + max(estimate / 2, minDelay)), last)
  delay, spaced, interval = at - t, min(postpone, math.floor((last - at) / pace)), pace
  tail = at + spaced * pace
end

if running > 0 or claim > t then
  local lease = running > 0 and t + leaseTime or 0
  entries = entries .. string.format(';%s %s %.0f %.0f %.0f %.0f %.0f', holder, sequence, running, lease, waiting, since, claim)
  expires = max(expires, lease, claim)
end
expires = max(expires, min(tail, t + 1e6))
if expires > t then
  local header = string.format('%.0f %.0f %.0f %.0f %.0f %.0f', cost, freed, full, refused, tail, interval)
  set(key, header .. entries, 'PX', math.ceil((expires - t) / 1000))
elseif stored then
  redis.call('DEL', key)
end
return string.format('%.0f %.0f %.0f %.0f %.0f %.0f', granted, taken + running, queued + waiting + postponed(), estimate, delay, spaced) ..
  (postpone > 0 and string.format(' %.0f', interval) or '')`)

// update is what a holder tells the store about one key.
type update struct {
	key      string
	running  int           // places that it has
	want     int           // further places
	waiting  int           // jobs without a place, including want
	waited   time.Duration // since it was first refused or last got a place
	ended    int           // runs since the last update
	cost     time.Duration // their average; without runs, a guess
	postpone int           // jobs that need a return time
}

// answer is the store's reply to an update.
type answer struct {
	granted          int
	running, backlog int           // of all holders
	cost             time.Duration // estimate for one job
	// The first job to postpone returns after delay, and the next spaced ones an interval apart.
	delay    time.Duration
	spaced   int
	interval time.Duration
}

// send applies updates in one round trip. A holder's sequence numbers must increase.
func send(ctx context.Context, store *state.Store, holder string, sequence, limit int, updates []update) ([]answer, error) {
	calls, text := make([]state.Call, len(updates)), strconv.Itoa
	sequenceText, limitText := text(sequence), text(limit)
	for i, u := range updates {
		calls[i] = state.Call{Key: u.key, Args: []string{
			holder, sequenceText, limitText, text(u.running), text(u.want), text(u.waiting), micros(u.waited), text(u.ended), micros(u.cost), text(u.postpone),
		}}
	}
	replies, err := store.Run(ctx, syncScript, calls...)
	answers := make([]answer, len(replies))
	for i, reply := range replies {
		n := numbers(reply)
		answers[i] = answer{int(n[0]), int(n[1]), int(n[2]), duration(n[3]), duration(n[4]), int(n[5]), duration(n[6])}
	}
	return answers, err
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
