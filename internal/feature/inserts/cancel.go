package inserts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// cancellation is the stored body of a request. It names the publishes that its transaction has seen, so that
// the transaction can publish the id again.
type cancellation struct {
	Process string `json:"process"`
	JobID   []byte `json:"job_id"`
	// Before is above the revision of each of those publishes.
	Before int64 `json:"before"`
	// Unreviewed are those that may have no record.
	Unreviewed []unreviewedJob `json:"unreviewed,omitempty"`
}

type unreviewedJob struct {
	Envelope []byte    `json:"envelope"`
	Due      time.Time `json:"due"`
}

// sighting is what a transaction sees of a job id.
type sighting struct {
	// unfinished has a cancellation for each process in which the job can still run.
	unfinished map[string]*cancellation
	finished   []brokerops.FoundRecord
	// hasForeign means that a job has no identity yet. Its review would give it one that the request cannot name.
	hasForeign bool
}

// CancelInTx cancels a job, of one process or of any, when tx commits.
func (f *Feature) CancelInTx(ctx context.Context, tx database.Tx, only, id string) error {
	if f.Tracker == nil {
		return tracking.ErrDisabled
	}
	joined, transport, err := f.joinRecords(tx)
	if err != nil {
		return err
	}
	seen, err := f.look(ctx, joined, transport, only, id)
	if err == nil && seen.hasForeign && f.ReviewJobs(ctx, f.Tracker, only, id) {
		seen, err = f.look(ctx, joined, transport, only, id)
	}
	if err == nil && len(seen.unfinished)+len(seen.finished) == 0 {
		id = cmp.Or(f.FirstOf(ctx, id), id)
		seen, err = f.look(ctx, joined, transport, only, id)
	}
	names := slices.Sorted(maps.Keys(seen.unfinished))
	switch {
	case err != nil:
		return err
	case len(names) > 1:
		return host.Errorf(tracking.ErrAmbiguous, "job %q is in %s; name the process", id, strings.Join(names, " and "))
	case len(names) == 0:
		return seen.refusal(id)
	}
	process, err := f.Process(names[0])
	if err != nil {
		return err
	}
	if process.Transport != transport {
		return host.Errorf(host.ErrInvalid, "the queue of job %q is not in the transaction's database: cancel it without WithTx, after the commit", id)
	}
	if err := f.Tracking.CheckWorkers(ctx, process.Name); err != nil {
		return err
	}
	body, _ := json.Marshal(seen.unfinished[process.Name]) // Its fields always encode.
	return joined.Request(ctx, f.Binding(process), brokerops.Request{Kind: brokerops.CancelRequest, Subject: id, Body: body})
}

// refusal is nil for a job that is cancelled already.
func (s sighting) refusal(id string) error {
	switch {
	case len(s.finished) == 0:
		return fmt.Errorf("%w: %q", tracking.ErrNotFound, id)
	case s.finished[0].Cancelled && tracking.State(s.finished[0].State) == tracking.StateDiscarded:
		return nil
	}
	return host.Errorf(tracking.ErrWrongState, "job %q is %s", id, tracking.State(s.finished[0].State).Label())
}

// joinRecords joins tx on the transport that has the tracking store. Workers find a request only beside the records.
func (f *Feature) joinRecords(tx database.Tx) (joined brokerops.Transaction, transport string, err error) {
	for _, process := range f.oneOfEachTransport() {
		if !f.hasRecordsBeside(process) {
			continue
		}
		joined, err = f.Join(tx, process)
		switch {
		case err != nil:
			return nil, "", err
		case joined != nil && tx.Query == nil:
			return nil, "", host.Errorf(host.ErrInvalid, "a transaction needs database.Tx.Query to cancel a job")
		case joined != nil:
			return joined, process.Transport, nil
		}
	}
	return nil, "", host.Errorf(host.ErrInvalid,
		"a transaction can cancel a job only if the queue and the job records are in its PostgreSQL database: cancel it without WithTx, after the commit")
}

func (f *Feature) hasRecordsBeside(process *config.Process) bool {
	driver, _ := f.Connections.InserterOf(process).(core.Driver)
	server := storeserver.Of(driver)
	if server == nil {
		return false
	}
	store, release := server.Records("")
	defer func() { _ = release() }() // The store has made no call.
	return f.Tracker.Uses(store)
}

func (f *Feature) look(ctx context.Context, joined brokerops.Transaction, transport, only, id string) (sighting, error) {
	seen := sighting{unfinished: map[string]*cancellation{}}
	now := time.Now().UnixMicro()
	add := func(process string, revision int64) *cancellation {
		if seen.unfinished[process] == nil {
			seen.unfinished[process] = &cancellation{Process: process, JobID: []byte(id), Before: now}
		}
		c := seen.unfinished[process]
		c.Before = max(c.Before, revision+1) // The publisher's clock may be ahead.
		return c
	}
	found, err := joined.Find(ctx, id)
	for _, record := range found.Records {
		switch {
		case only != "" && only != record.Process:
			continue
		case tracking.State(record.State).Finished():
			seen.finished = append(seen.finished, record)
		default:
			add(record.Process, record.Revision)
		}
	}
	for _, row := range found.Rows {
		process := f.processOf(transport, row.Queue, only)
		job, invalid := core.Decode(row.Body)
		if process == nil || invalid != nil || job.ID != id {
			continue
		}
		identity, _ := jobrecord.IdentityOf(job)
		seen.hasForeign = seen.hasForeign || identity.Foreign
		c := add(process.Name, identity.Revision)
		c.Unreviewed = append(c.Unreviewed, unreviewedJob{Envelope: row.Body, Due: row.Due})
	}
	return seen, err
}

// processOf returns a process of a queue, with a name unless only is empty. It returns nil if there is none.
func (f *Feature) processOf(transport, queue, only string) *config.Process {
	namesake, _ := f.Process(queue) // Without a config file, every queue is a process.
	for _, p := range append(f.KnownProcesses(), namesake) {
		if p != nil && p.Transport == transport && p.Queue == queue && (only == "" || only == p.Name) {
			return p
		}
	}
	return nil
}

var errOtherProcess = errors.New("a cancellation is for a process that this request may not change")

func (f *Feature) applyCancellation(ctx context.Context, body []byte) error {
	var c cancellation
	if err := json.Unmarshal(body, &c); err != nil {
		return fmt.Errorf("read a cancellation: %w", err)
	}
	if f.Tracker == nil {
		f.Logger().Error("inserts.cancellation_ignored", "process", c.Process, "jobId", string(c.JobID), "detail", "this host does not track jobs")
		return nil
	}
	if !access.Serves(ctx, c.Process) { // The job would look gone.
		return errOtherProcess
	}
	var unreviewed []core.Outgoing
	for _, stored := range c.Unreviewed {
		job, err := core.Decode(stored.Envelope)
		if err != nil {
			return fmt.Errorf("read a cancellation: %w", err)
		}
		unreviewed = append(unreviewed, core.Outgoing{Job: job, Delay: max(time.Until(stored.Due), 0)})
	}
	return f.Tracker.Actions.CancelAsOf(ctx, c.Process, string(c.JobID), c.Before, unreviewed)
}
