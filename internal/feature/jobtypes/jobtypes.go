// Package jobtypes tells a host which job types the other hosts of a process handle. During a rolling deploy, it then
// leaves a job of a new type to them.
//
// Each host reports its types to the state store. Hosts with the same handlers share one report, so the reports are few.
// A host that meets a job without a handler trusts a reading for maxAge. So a host that brings new types waits for
// startDelay before it starts its processes: once it is ready, every other host knows them or reads again.
//
// An outage of the store can hide a host, because that host cannot report. A host is "unsure" while that may be the case.
// It then postpones each job whose type is in no report that it knows. The timeline of an outage is:
//
//  1. A call of a running host fails (outageBegan). The host is unsure until interval after its latest failure
//     (unsureUntil), which gives the others time to report again.
//  2. A new host cannot report, and delays its start. If its processes drop jobs without a handler, it waits for up
//     to noticeTime. By then, every other host has had a call fail.
//  3. The store returns, and another host starts and reads (firstReadAt). It has seen no failure. If the store's list
//     of hosts shows the outage, it is unsure until firstReadAt + interval.
//  4. That list does not show every outage. So before a job ends for lack of a handler, the latest read (readAt) must
//     be from firstReadAt + settleTime or later. The host waits for that time and reads again.
package jobtypes

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// interval is the time between a host's reports.
	interval = 10 * time.Second
	// lifetime lets a report outlast a restart of its hosts.
	lifetime = 3 * interval
	// maxAge is how long a reading of the reports is used.
	maxAge = time.Second
	// startDelay exceeds maxAge, so that a host with a steady flow of such jobs always has a reading that is younger.
	startDelay = maxAge * 3 / 2
	// repeatDelay is the time between the attempts of a host that is about to start.
	repeatDelay = 200 * time.Millisecond
	// callTimeout bounds the time for which the store delays a start or a fetch.
	callTimeout = 2 * time.Second
	// noticeTime is the longest time until a host notices an outage. Only its next report is sure to show it: the host may
	// have no reason to read, and the store may refuse only writes.
	noticeTime = interval + callTimeout
	// settleTime is the longest time between two attempts of a host that cannot report. After an outage, the host may need
	// several attempts, because its pool still holds dead connections.
	settleTime = callTimeout + maxAge
)

var errUnsure = errors.New("no handler here, and an outage of the state store may have hidden a host that has one")

var topic = state.Topic{Kind: "jobtypes", Name: "hosts"}

// directory has the reports that one OS process knows.
type directory struct {
	Deps
	own atomic.Pointer[report]
	// retry tells run that an announcement has failed.
	retry chan struct{}

	// locked guards the fields below. It is held during a read, so that concurrent lookups share that. A mutex would
	// stop the virtual clock of tests meanwhile.
	locked   chan struct{}
	nextRead time.Time
	known    map[string]knownReport
	// These are the times at which the first and the latest successful read began.
	firstReadAt, readAt time.Time
	// isFailing is set if a call has failed since the latest successful read. Each failure extends unsureUntil.
	isFailing   bool
	outageBegan time.Time
	unsureUntil time.Time
}

type knownReport struct {
	report
	expires time.Time
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		FleetStore() (store *state.Store, shared bool, err error)
		InFleet() bool
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
	}
	Runner interface {
		Patterns(process string) (*core.Registry, error)
	}
}

// Attachment is on in hosts that share a state store.
func Attachment(deps Deps) host.Attachment {
	a := host.Attachment{Name: "jobtypes"}
	if deps.Role() == host.RoleClient {
		return a
	}
	d := &directory{Deps: deps, retry: make(chan struct{}, 1), locked: make(chan struct{}, 1), known: map[string]knownReport{}}
	a.Hosting = d.announce
	a.Run = d.run
	a.Extend = func(p *config.Process) core.Extension {
		own := sync.OnceValue(func() types { return deps.typesOf(p) })
		return core.Extension{HandledElsewhere: func(jobType string, isFinal bool) (bool, error) {
			// This host lists the type, so its resident worker has refused the job. Those of other hosts would too.
			if own().names(jobType) {
				return false, nil
			}
			return d.isHandled(p.Name, jobType, isFinal)
		}}
	}
	return a
}

func (d *directory) lock() (unlock func()) {
	d.locked <- struct{}{}
	return func() { <-d.locked }
}

// store returns nil if there is none that other hosts can read.
func (d *directory) store() *state.Store {
	store, _, err := d.Stores.FleetStore()
	if err != nil || !d.Stores.InFleet() {
		return nil
	}
	return store.Quiet()
}

// announce reports the types of the processes that are about to start.
func (d *directory) announce(ctx context.Context, processes []*config.Process) {
	own := d.reportOf(processes)
	before := d.own.Swap(&own)
	isUnchanged := before != nil && reflect.DeepEqual(*before, own)
	if isUnchanged || d.store() == nil {
		return
	}
	isReported := d.exchange(ctx) || d.repeatExchange(ctx, processes)
	if !isReported {
		notify.Wake(d.retry)
		return
	}
	if d.hasOtherTypes(own) {
		wait.Sleep(ctx, startDelay)
	}
}

// repeatExchange delays the start of processes while the report fails, so that the other hosts can notice the outage.
// Only jobs that they would drop are worth a delay that is long enough in every case.
func (d *directory) repeatExchange(ctx context.Context, processes []*config.Process) (ok bool) {
	limit := startDelay
	dropsJobs := slices.ContainsFunc(processes, func(p *config.Process) bool { return p.SkipUnregistered })
	if dropsJobs {
		limit = noticeTime
		d.Logger().Warn("host.waiting", "reason", "the state store has not accepted this host's job types", "limit_ms", limit.Milliseconds())
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !d.exchange(ctx) {
		if !wait.Sleep(ctx, repeatDelay) {
			return false
		}
	}
	return true
}

func (d *directory) run(ctx context.Context) error {
	d.Stores.Poll(ctx, interval, d.retry, func() time.Duration {
		if !d.exchange(ctx) && d.store() != nil {
			return maxAge
		}
		return interval
	})
	return nil
}

// exchange writes this host's report, and reads all. It reads ahead of need, because the store may be down by then.
func (d *directory) exchange(ctx context.Context) (ok bool) {
	store, own := d.store(), d.own.Load()
	if store == nil || own == nil {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	began := time.Now()
	err := store.WriteReport(limited, topic, own.id(), lifetime, own)
	defer d.lock()()
	if err != nil {
		d.keepThroughOutage(began)
		return false
	}
	return d.read(ctx, store)
}

// read is called with the lock held.
func (d *directory) read(ctx context.Context, store *state.Store) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	began := time.Now()
	stored, err := state.ReadReports[report](ctx, store, topic)
	if err != nil {
		d.keepThroughOutage(began)
		return false
	}
	d.nextRead = began.Add(maxAge)
	d.isFailing = false
	d.readAt = began
	if d.firstReadAt.IsZero() {
		d.firstReadAt = began
	}
	d.checkForOutageBeforeStart(ctx, store)
	// A report that the store has lost stays until it would have expired.
	for _, r := range stored {
		id := r.Value.id()
		expires := began.Add(lifetime - r.Age)
		if expires.After(d.known[id].expires) {
			d.known[id] = knownReport{r.Value, expires}
		}
	}
	maps.DeleteFunc(d.known, func(_ string, r knownReport) bool { return r.expires.Before(began) })
	return true
}

// checkForOutageBeforeStart is step 3 of the package's timeline. It gives the other hosts the first interval of this
// one to return from an outage. It is called with the lock held.
func (d *directory) checkForOutageBeforeStart(ctx context.Context, store *state.Store) {
	until := d.firstReadAt.Add(interval)
	isInFirstInterval := d.readAt.Before(until)
	extendsUnsureTime := d.unsureUntil.Before(until)
	if isInFirstInterval && extendsUnsureTime && store.MayMissHosts(ctx) {
		d.outageBegan = d.firstReadAt
		d.unsureUntil = until
	}
}

// keepThroughOutage keeps the known reports, which their hosts cannot renew, and spares the jobs a wait for
// further reads. began is the start of the call that has failed. It is called with the lock held.
func (d *directory) keepThroughOutage(began time.Time) {
	if !d.isFailing {
		d.isFailing = true
		d.outageBegan = began
	}
	d.unsureUntil = time.Now().Add(interval)
	d.nextRead = time.Now().Add(interval)
	for id, r := range d.known {
		r.expires = time.Now().Add(lifetime)
		d.known[id] = r
	}
}

// isHandled reports whether a host of a process names a job type. It postpones the job while an outage leaves that open.
// isFinal means that the job ends if the answer is no. Only such a job is worth the wait in step 4 of the package's timeline.
func (d *directory) isHandled(process, jobType string, isFinal bool) (bool, error) {
	defer d.lock()()
	isHandled, err := d.lookUp(process, jobType)
	settledAt := d.firstReadAt.Add(settleTime)
	isReadingTooEarly := !d.firstReadAt.IsZero() && d.readAt.Before(settledAt)
	if isHandled || err != nil || !isReadingTooEarly || !isFinal {
		return isHandled, err
	}
	// If the job were postponed, hosts that only run for a moment would never decide it.
	time.Sleep(time.Until(settledAt))
	d.nextRead = time.Now() // makes lookUp read again
	return d.lookUp(process, jobType)
}

// lookUp reads the reports first if that is due. It is called with the lock held.
func (d *directory) lookUp(process, jobType string) (bool, error) {
	if !time.Now().Before(d.nextRead) {
		if store := d.store(); store != nil {
			d.read(context.Background(), store)
		}
	}
	for _, r := range d.known {
		if theirs, ok := r.of(process); ok && theirs.names(jobType) {
			return true, nil
		}
	}
	if !time.Now().Before(d.unsureUntil) {
		return false, nil
	}
	// Jobs pile up in a long outage, so they return less often.
	delay := time.Since(d.outageBegan) / 10
	return false, jobresult.Postpone(min(max(delay, time.Second), time.Minute), errUnsure)
}

// hasOtherTypes reports whether a host runs one of the processes of own with other types.
func (d *directory) hasOtherTypes(own report) bool {
	defer d.lock()()
	for _, r := range d.known {
		for _, group := range own {
			differs := func(process string) bool {
				theirs, ok := r.of(process)
				return ok && !theirs.equal(group.types)
			}
			if slices.ContainsFunc(group.Processes, differs) {
				return true
			}
		}
	}
	return false
}

func (r report) id() string {
	text, _ := json.Marshal(r) // It has only strings.
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:12])
}
