package state

import (
	"context"
	"strconv"
	"strings"
	"time"
)

// The value of a claimed key is one of these prefixes, followed by the owner or the job id.
const (
	leasedPrefix = "L"
	donePrefix   = "D"
)

// ownerSeparator is followed by the owner of a done key. It is not UTF-8, so no job id has it.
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
	calls, millis := make([]Call, len(claims)), formatMillis(lease)
	for i, c := range claims {
		calls[i] = Call{Key: c.Key, Args: []string{leasedPrefix + c.Owner, millis}}
	}
	replies, err := s.store.Run(ctx, acquireScript, calls...)
	statuses := make([]Status, len(replies))
	for i, value := range replies {
		id, done := strings.CutPrefix(value, donePrefix)
		if done {
			id, _, _ = strings.Cut(id, ownerSeparator)
			statuses[i] = Status{Done: true, JobID: id}
		} else {
			statuses[i].Acquired = value == ""
		}
	}
	return statuses, err
}

func (s claimScripts) Finish(ctx context.Context, claims ...Claim) error {
	calls, owned := make([]Call, 0, len(claims)), []Call(nil)
	for _, c := range claims {
		switch {
		case c.Owned:
			owned = append(owned, Call{Key: c.Key, Args: []string{leasedPrefix + c.Owner, c.ownedValue(), formatMillis(c.TTL)}})
		case c.TTL > 0:
			calls = append(calls, Call{Key: c.Key, Args: []string{donePrefix + c.JobID, formatMillis(c.TTL)}})
		default:
			calls = append(calls, Call{Key: c.Key, Args: []string{leasedPrefix + c.Owner, "0"}})
		}
	}
	_, err := s.store.Run(ctx, finishScript, calls...)
	if err == nil {
		_, err = s.store.Run(ctx, updateOwnedScript, owned...)
	}
	return err
}

func (c Claim) ownedValue() string { return donePrefix + c.JobID + ownerSeparator + c.Owner }

func (s claimScripts) FreeDone(ctx context.Context, claims ...Claim) (freed []Claim, err error) {
	calls := make([]Call, len(claims))
	for i, c := range claims {
		calls[i] = Call{Key: c.Key, Args: []string{c.ownedValue()}}
	}
	replies, err := s.store.Run(ctx, freeDoneScript, calls...)
	for i, reply := range replies {
		if reply != "" {
			freed = append(freed, claims[i])
		}
	}
	return freed, err
}

func (s claimScripts) extend(ctx context.Context, lease time.Duration, claims ...Claim) error {
	calls := make([]Call, len(claims))
	for i, c := range claims {
		calls[i] = Call{Key: c.Key, Args: []string{leasedPrefix + c.Owner, leasedPrefix + c.Owner, formatMillis(lease)}}
	}
	_, err := s.store.Run(ctx, updateOwnedScript, calls...)
	return err
}

func (s claimScripts) forget(ctx context.Context, key, jobID string) error {
	_, err := s.store.Run(ctx, forgetScript, Call{Key: key, Args: []string{donePrefix + jobID, donePrefix + jobID + ownerSeparator}})
	return err
}
