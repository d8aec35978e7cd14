package state

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

// The value of a claimed key is one of these prefixes, followed by the owner or the job id.
const (
	leasedPrefix = "L"
	donePrefix   = "D"
)

// readPrefix precedes the value of a lease that lua/acquire.lua is not to take.
const readPrefix = "?"

// ownerSeparator is followed by the owner or the note of a done key. It is not UTF-8, so no job id has it.
const ownerSeparator = "\xff"

var (
	acquireScript     = LoadScript(sources, "acquire")
	finishScript      = LoadScript(sources, "finish")
	updateOwnedScript = LoadScript(sources, "update_owned")
	freeDoneScript    = LoadScript(sources, "free_done")
	forgetScript      = LoadScript(sources, "forget")
)

// claimScripts is the claimStore of a backend that runs scripts.
type claimScripts struct{ store *Store }

func formatMillis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func (s claimScripts) Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error) {
	calls, args, millis := make([]Call, len(claims)), make([]string, len(claims)), []string{formatMillis(lease)}
	for i, c := range claims {
		args[i] = leasedPrefix + c.Owner
		if c.onlyReads {
			args[i] = readPrefix + args[i]
		}
		calls[i] = Call{Key: c.Key, Args: args[i : i+1], Shared: millis}
	}
	replies, err := s.store.Run(ctx, acquireScript, calls...)
	statuses := make([]Status, len(replies))
	for i, value := range replies {
		id, done := strings.CutPrefix(value, donePrefix)
		if done {
			statuses[i].Done = true
			statuses[i].JobID, statuses[i].Note, _ = strings.Cut(id, ownerSeparator)
		} else {
			statuses[i].Acquired = value == ""
			statuses[i].Holder = strings.TrimPrefix(value, leasedPrefix)
		}
	}
	return statuses, err
}

func (s claimScripts) Finish(ctx context.Context, claims ...Claim) error {
	var owned []Call
	calls, args := make([]Call, 0, len(claims)), make([]string, 0, 2*len(claims))
	ttl, millis := time.Duration(0), "0"
	for _, c := range claims {
		if c.TTL != ttl {
			ttl, millis = c.TTL, formatMillis(c.TTL)
		}
		switch {
		case c.Owned:
			owned = append(owned, Call{Key: c.Key, Args: []string{leasedPrefix + c.Owner, c.acceptedValue(), c.ownedValue(), millis}})
			continue
		case c.TTL > 0:
			args = append(args, c.doneValue(), millis)
		default:
			args = append(args, leasedPrefix+c.Owner, "0")
		}
		calls = append(calls, Call{Key: c.Key, Args: args[len(args)-2:]})
	}
	_, err := s.store.Run(ctx, finishScript, calls...)
	if err == nil {
		_, err = s.store.Run(ctx, updateOwnedScript, owned...)
	}
	return err
}

func (c Claim) doneValue() string {
	if c.Note == "" {
		return donePrefix + c.JobID
	}
	return donePrefix + c.JobID + ownerSeparator + c.Note
}

func (c Claim) ownedValue() string { return donePrefix + c.JobID + ownerSeparator + c.Owner }

// acceptedValue is the value beside its lease that Finish may replace in an owned key.
func (c Claim) acceptedValue() string {
	if c.WhileLeased && c.TTL > 0 {
		return leasedPrefix + c.Owner
	}
	return c.ownedValue()
}

func (s claimScripts) FreeDone(ctx context.Context, claims ...Claim) (freed []Claim, err error) {
	calls := slicex.Map(claims, func(c Claim) Call { return Call{Key: c.Key, Args: []string{c.ownedValue()}} })
	replies, err := s.store.Run(ctx, freeDoneScript, calls...)
	for i, reply := range replies {
		if reply != "" {
			freed = append(freed, claims[i])
		}
	}
	return freed, err
}

func (s claimScripts) Transfer(ctx context.Context, lease time.Duration, claims ...Claim) error {
	calls := make([]Call, len(claims))
	for i, c := range claims {
		from := leasedPrefix + c.From
		calls[i] = Call{Key: c.Key, Args: []string{from, from, leasedPrefix + c.Owner, formatMillis(lease)}}
	}
	_, err := s.store.Run(ctx, updateOwnedScript, calls...)
	return err
}

func (s claimScripts) forget(ctx context.Context, claims ...Claim) error {
	calls := make([]Call, len(claims))
	for i, c := range claims {
		done := donePrefix + c.JobID
		calls[i] = Call{Key: c.Key, Args: []string{done, done + ownerSeparator}}
	}
	_, err := s.store.Run(ctx, forgetScript, calls...)
	return err
}
