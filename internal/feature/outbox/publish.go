package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

// publish sends the valid rows and records the outcome in each. finished reports that every
// row had its turn. An error means that the whole process must wait.
func (d *drain) publish(ctx context.Context, route Route, batch []*row) (finished bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	group := roundsByKey
	if route.Ordered {
		group = roundsInOrder
	}
	valid := filter(batch, func(r *row) bool { return r.invalid == nil })
	for _, r := range valid {
		r.findKey(route.OrderBy)
	}
	start, confirmed := time.Now(), 0
	for i, round := range group(valid) {
		if i > 0 && time.Since(start) > maxBatchTime {
			return false, nil
		}
		round = d.held.withoutBlocked(round)
		for unsent := round; len(unsent) > 0; {
			unsent = d.send(ctx, unsent)
		}
		failed := filter(round, func(r *row) bool { return r.failed != nil })
		confirmed += len(round) - len(failed)
		if len(failed) > 0 && (route.Ordered || (confirmed == 0 && (ctx.Err() != nil || slices.ContainsFunc(failed, d.showsOutage)))) {
			return false, failed[0].failed
		}
		for _, r := range failed {
			d.held.hold(r.id, heldRow{key: r.key, failed: true})
		}
	}
	return true, nil
}

// showsOutage reports whether a row's failure points at the broker. A unique or debounced job
// also fails when only the state store is down, and a held row has failed on its own before.
func (d *drain) showsOutage(r *row) bool {
	return host.IsUnreachable(r.failed) && !r.needsState() && !d.held.rows[r.id].failed
}

// roundsByKey groups rows so that no group has two of one partition key. A broker may refuse
// one message of a call and store the next, which would reverse their order.
func roundsByKey(rows []*row) (rounds [][]*row) {
	seen := map[partitionKey]int{}
	for _, r := range rows {
		n := seen[r.key]
		if r.key != noKey {
			seen[r.key]++
		}
		if n == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[n] = append(rounds[n], r)
	}
	return rounds
}

// roundsInOrder is roundsByKey without moving any row. A round also ends after unique jobs,
// because the plain job that follows would be stored even if they fail.
func roundsInOrder(rows []*row) (rounds [][]*row) {
	seen := map[partitionKey]bool{}
	for i, r := range rows {
		if i == 0 || seen[r.key] || (rows[i-1].needsState() && !r.needsState()) {
			rounds = append(rounds, nil)
			clear(seen)
		}
		seen[r.key] = r.key != noKey
		rounds[len(rounds)-1] = append(rounds[len(rounds)-1], r)
	}
	return rounds
}

// send publishes rows in one call. It returns those that failed because of another row.
func (d *drain) send(ctx context.Context, rows []*row) (unsent []*row) {
	jobs := make([]core.Outgoing, len(rows))
	for i, r := range rows {
		jobs[i] = r.out
	}
	errs := d.target.Publish(ctx, d.process, jobs)
	tooLarge := slices.ContainsFunc(errs, func(err error) bool { return errors.Is(err, core.ErrTooLarge) })
	refused := slices.ContainsFunc(errs, func(err error) bool { return err != nil && !errors.Is(err, core.ErrNotSent) })
	published := 0
	for i, r := range rows {
		switch {
		case errs == nil || errs[i] == nil:
			r.done = true
			published++
		case errors.Is(errs[i], duplicate.ErrDuplicate):
			r.done = true
			d.log.Info("outbox.duplicate", "process", d.process, "jobId", r.out.Job.ID, "error", errs[i].Error())
		case errors.Is(errs[i], core.ErrTooLarge), errors.Is(errs[i], host.ErrInvalid):
			r.invalid = errs[i]
		case tooLarge, refused && errors.Is(errs[i], core.ErrNotSent):
			unsent = append(unsent, r)
		default:
			r.failed = fmt.Errorf("publish job %s: %w", r.out.Job.ID, errs[i])
		}
	}
	d.metrics.addPublished(d.process, published)
	return unsent
}
