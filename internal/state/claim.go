package state

import (
	"context"
	"strconv"
	"strings"
	"time"
)

// Claim is one owner's request for a key.
type Claim struct {
	Key   string
	Owner string        // unique to the request
	JobID string        // for Finish
	TTL   time.Duration // for Finish
}

// Status is the result of Acquire. If neither flag is set, another owner holds the key.
type Status struct {
	Acquired bool
	Done     bool
	JobID    string // that marked the key done
}

// The value of a claimed key is one of these prefixes, followed by the owner or the job id.
const (
	leasedPrefix = "L"
	donePrefix   = "D"
)

var acquireScript = NewScript(`
local own, lease = ...
if set(key, own, 'NX', 'PX', lease) then return '' end
local value = redis.call('GET', key)
if value ~= own then return value end
set(key, own, 'PX', lease)
return ''`)

// finishScript marks a key done, or with a ttl of 0 deletes it if it has the given value.
var finishScript = NewScript(`
local given, ttl = ...
if ttl ~= '0' then
  local old = set(key, given, 'GET', 'PX', ttl)
  if old and old:sub(1, 1) == 'D' then set(key, old, 'PX', ttl) end
elseif redis.call('GET', key) == given then
  redis.call('DEL', key)
end
return ''`)

func formatMillis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// Acquire leases each free key to its claim's owner, or renews that owner's lease.
func (s *Store) Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error) {
	calls, millis := make([]Call, len(claims)), formatMillis(lease)
	for i, c := range claims {
		calls[i] = Call{c.Key, []string{leasedPrefix + c.Owner, millis}}
	}
	replies, err := s.Run(ctx, acquireScript, calls...)
	statuses := make([]Status, len(replies))
	for i, value := range replies {
		if id, done := strings.CutPrefix(value, donePrefix); done {
			statuses[i] = Status{Done: true, JobID: id}
		} else {
			statuses[i].Acquired = value == ""
		}
	}
	return statuses, err
}

// Finish marks each key done for its claim's TTL; one that is done already keeps its job id.
// With a TTL of 0 it frees the key, if the owner still holds it.
func (s *Store) Finish(ctx context.Context, claims ...Claim) error {
	calls := make([]Call, len(claims))
	for i, c := range claims {
		if c.TTL > 0 {
			calls[i] = Call{c.Key, []string{donePrefix + c.JobID, formatMillis(c.TTL)}}
		} else {
			calls[i] = Call{c.Key, []string{leasedPrefix + c.Owner, "0"}}
		}
	}
	_, err := s.Run(ctx, finishScript, calls...)
	return err
}

// Forget frees a key if the given job marked it done.
func (s *Store) Forget(ctx context.Context, key, jobID string) error {
	if err := s.flushOutcomes(ctx); err != nil { // one of them may be about to mark it
		return err
	}
	_, err := s.Run(ctx, finishScript, Call{key, []string{donePrefix + jobID, "0"}})
	return err
}
