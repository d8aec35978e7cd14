package breaker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// Status describes one breaker.
type Status struct {
	Process string    `json:"process"`
	By      string    `json:"by,omitempty" doc:"type or a meta key. Absent if the whole process has one breaker."`
	Key     string    `json:"key" doc:"The job type or meta value. Empty without by, and for jobs that lack the value."`
	State   State     `json:"state" enum:"open,recovering,closed"`
	Cause   Cause     `json:"cause,omitempty" enum:"failures,retry_after,operator"`
	Detail  string    `json:"detail,omitempty" doc:"The latest error, or the operator's note."`
	JobID   string    `json:"job_id,omitempty" doc:"The job that had that error. Its record has the whole text."`
	Since   time.Time `json:"since,omitzero"`
	ProbeAt time.Time `json:"probe_at,omitzero" doc:"When the next probe may start."`
	Probing bool      `json:"probing,omitempty" doc:"A probe is running."`
	Until   time.Time `json:"until,omitzero" doc:"End of a recovery, or of the time that an operator has set."`
	Warning string    `json:"warning,omitempty" doc:"Only in the reply to a change: why the key may match no job."`
}

// Change is an operator's instruction for one breaker.
type Change struct {
	Process string
	Key     *string       // required if the breaker has by
	For     time.Duration // 0: Open holds until Close, and Close lets failures open it again at once
	Note    string
}

// maxFor bounds Change.For and the pause that a service asks for.
const maxFor = 366 * 24 * time.Hour

// maxTries bounds how often a change is repeated because hosts have written the record meanwhile.
const maxTries = 20

// List returns the breakers of the named process, or with an empty name of all processes, that are
// open, recovering or held closed by an operator. The result has the processes that could be read.
func (b *Breakers) List(ctx context.Context, name string) ([]Status, error) {
	selected := slices.DeleteFunc(slices.Clone(b.Config().Processes), func(p *config.Process) bool { return !p.CircuitBreaker.Enabled() })
	if name != "" {
		p, err := b.Process(name)
		if err != nil {
			return nil, err
		}
		selected = []*config.Process{p}
	}
	lists, errs := make([][]Status, len(selected)), make([]error, len(selected))
	wait.Each(selected, func(i int, p *config.Process) { lists[i], errs[i] = b.list(ctx, p) })
	return append([]Status{}, slices.Concat(lists...)...), cmp.Or(errs...)
}

func (b *Breakers) list(ctx context.Context, p *config.Process) (all []Status, err error) {
	store, err := b.storeOf(p)
	if err != nil {
		return nil, err
	}
	reply, err := store.sync(ctx, 0, nil)
	if err != nil {
		return nil, fmt.Errorf("read the breakers of %s: %w", p.Name, err)
	}
	for key, stored := range reply.records {
		if r := stored.at(reply.now); r.restricts() || r.heldClosed() {
			all = append(all, statusOf(p, key, r, reply.now))
		}
	}
	smallsort.Stable(all, func(a, b Status) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Key, b.Key)) })
	return all, nil
}

func statusOf(p *config.Process, key string, r record, now instant) Status {
	s := Status{Process: p.Name, By: p.CircuitBreaker.By, Key: key, State: cmp.Or(r.State, Closed), Cause: r.Cause, Detail: r.Detail, JobID: r.JobID}
	if r.State == "" {
		return s
	}
	s.Since = r.Since.time()
	switch {
	case r.probes():
		s.ProbeAt = r.ProbeAt.time()
		s.Probing = now < r.LeaseEnd
	case r.Expires != never:
		s.Until = r.Expires.time()
	}
	return s
}

// Open holds back the jobs of a key on all hosts, without probes. Running jobs finish.
func (b *Breakers) Open(ctx context.Context, c Change) (Status, error) {
	return b.change(ctx, c, false, func(_ record, now instant, _ config.CircuitBreaker) record {
		r := record{State: Open, Cause: ByOperator, Detail: errtext.Cut(c.Note, maxDetailBytes), Since: now, Expires: never}
		if c.For > 0 {
			r.Expires = now.add(c.For)
		}
		return r
	})
}

// Close lets the jobs of a key start again, gradually. With For they start at once, and failures do
// not open the breaker for that time.
func (b *Breakers) Close(ctx context.Context, c Change) (Status, error) {
	return b.change(ctx, c, c.For == 0, func(r record, now instant, settings config.CircuitBreaker) record {
		switch {
		case c.For > 0:
			return record{State: Closed, Cause: ByOperator, Detail: errtext.Cut(c.Note, maxDetailBytes), Since: now, Expires: now.add(c.For)}
		case r.State == Open:
			return recovering(ByOperator, now, settings)
		case r.State == Recovering:
			return r
		}
		return record{Expires: now.add(closedFor)}
	})
}

// change applies a step to a record. mustExist makes a mistyped key an error.
func (b *Breakers) change(ctx context.Context, c Change, mustExist bool, step func(record, instant, config.CircuitBreaker) record) (Status, error) {
	p, err := b.Process(c.Process)
	if err != nil {
		return Status{}, err
	}
	store, err := b.storeOf(p)
	if err != nil {
		return Status{}, err
	}
	key, err := c.check(p)
	if err != nil {
		return Status{}, err
	}
	reply, err := store.sync(ctx, 0, nil)
	for tries := 0; err == nil && tries < maxTries; tries++ {
		old, exists := reply.records[key]
		if mustExist && !exists && p.CircuitBreaker.By != "" {
			return Status{}, host.Errorf(host.ErrInvalid, "process %s has no open breaker for %q: see consumer breakers ls", p.Name, key)
		}
		next := step(old.at(reply.now), reply.now, p.CircuitBreaker)
		reply, err = store.sync(ctx, 0, []write{{key, old.revision, next}})
		if err != nil {
			break
		}
		if reply.outcomes[0] == written {
			status := statusOf(p, key, next, reply.now)
			if !mustExist && c.Key != nil {
				status.Warning = b.keyWarning(ctx, p, *c.Key)
			}
			return status, nil
		}
		if reply.outcomes[0] == noRoom {
			return Status{}, host.Errorf(host.ErrInvalid, "process %s has %d breakers, which is the limit: close some first", p.Name, maxOperators)
		}
	}
	return Status{}, fmt.Errorf("change the breaker of %s: %w", p.Name, cmp.Or(err, errors.New("hosts keep changing it")))
}

// check returns the key of the breaker.
func (c Change) check(p *config.Process) (string, error) {
	by := p.CircuitBreaker.By
	switch {
	case c.For < 0 || c.For > maxFor:
		return "", host.Errorf(host.ErrInvalid, "the duration must be between 0 and a year, not %s", c.For)
	case by != "" && c.Key == nil:
		return "", host.Errorf(host.ErrInvalid, "process %s has a breaker for each %s: name the key", p.Name, by)
	case by == "" && c.Key != nil && *c.Key != "":
		return "", host.Errorf(host.ErrInvalid, "process %s has one breaker for all its jobs: leave out the key, or set circuit_breaker.by", p.Name)
	case c.Key == nil:
		return "", nil
	}
	return shorten(*c.Key), nil
}
