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
	// Owned makes a key remember its owner after it is done. Finish and renewals then change the
	// key only while it is that owner's, so the owner can free it from any host and at any time.
	Owned bool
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

// ownerSeparator is followed by the owner of a done key. It is not UTF-8, so no job id has it.
const ownerSeparator = "\xff"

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

// ownedScript sets or deletes a key that has one of its owner's two values.
var ownedScript = NewScript(`
local leased, given, ttl = ...
local value = redis.call('GET', key)
if value ~= leased and value ~= given then return '' end
if ttl == '0' then redis.call('DEL', key) else set(key, given, 'PX', ttl) end
return ''`)

var forgetScript = NewScript(`
local done, owned = ...
local value = redis.call('GET', key)
if value and (value == done or value:sub(1, #owned) == owned) then redis.call('DEL', key) end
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
			id, _, _ = strings.Cut(id, ownerSeparator)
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
	calls, owned := make([]Call, 0, len(claims)), []Call(nil)
	for _, c := range claims {
		switch {
		case c.Owned:
			owned = append(owned, Call{c.Key, []string{leasedPrefix + c.Owner, donePrefix + c.JobID + ownerSeparator + c.Owner, formatMillis(c.TTL)}})
		case c.TTL > 0:
			calls = append(calls, Call{c.Key, []string{donePrefix + c.JobID, formatMillis(c.TTL)}})
		default:
			calls = append(calls, Call{c.Key, []string{leasedPrefix + c.Owner, "0"}})
		}
	}
	_, err := s.Run(ctx, finishScript, calls...)
	if err == nil {
		_, err = s.Run(ctx, ownedScript, owned...)
	}
	return err
}

// Forget frees a key if the given job marked it done.
func (s *Store) Forget(ctx context.Context, key, jobID string) error {
	if err := s.flushOutcomes(ctx); err != nil { // one of them may be about to mark it
		return err
	}
	_, err := s.Run(ctx, forgetScript, Call{key, []string{donePrefix + jobID, donePrefix + jobID + ownerSeparator}})
	return err
}
