// Package flow decides how many jobs an engine fetches, and how it spaces out its round trips.
package flow

import "time"

// The window limits the deliveries in flight: one per slot, plus as many as the slots finish
// within prefetchLead and distanceLead, up to basePrefetch. Slow jobs are therefore not prefetched,
// and fast ones arrive in batches.
//
// Jobs that take microseconds need hundreds in flight for fetching, running and settling to
// overlap. They may exceed basePrefetch, up to fastLead of work and fastBytes of bodies, so a job
// still waits only milliseconds.
const (
	prefetchLead = 10 * time.Millisecond
	fastLead     = time.Millisecond
	fastBytes    = 1 << 20
)

const (
	// Wait.Keep lets up to maxKept more jobs, or keptBytes, wait in memory.
	maxKept   = 256
	keptBytes = 4 << 20
	// laneBacklog is a lane's room for jobs that wait for their ordering key or for a batched commit.
	laneBacklog = 512
	// spareBytes limits the jobs that no slot needs yet: those that are prefetched, those that wait
	// for a commit, and the backlog of all lanes.
	spareBytes = 16 << 20
	// completionBacklog keeps the stores busy with one batch while the next fills. More would only take memory.
	completionBacklog = 2 * MaxSettleBatch
)

const (
	// MaxSettleBatch bounds one Settle call.
	MaxSettleBatch = 512
	// MaxSettleBytes is the size of a call's retries and dead letters from which it takes no further one.
	MaxSettleBytes = 8 << 20
	// StallTicks is how many ticks a job waits for a slot before it is requeued.
	StallTicks = 3
)

// basePrefetch is the prefetch limit for all but very fast jobs.
func basePrefetch(slots int) int { return max(2*slots, 64) }

// DefaultPrefetch is the default prefetch limit for very fast jobs.
func DefaultPrefetch(slots int) int { return max(2*slots, 1024) }

// Limits are the inputs of the budget that do not change once the source is open.
type Limits struct {
	Prefetch      int  // most deliveries beyond one per slot
	BulkSize      int  // the highest BulkOptions.Size
	BulkBytes     int  // the highest BulkOptions.MaxBytes
	MaxBulkSize   int  // the most jobs that any batch may have
	OnlyBulk      bool // fetching for a batch cannot bring jobs that need other slots
	NoPrefetch    bool // see Capabilities.NoPrefetch
	FixedPrefetch bool // the source's own config sets its prefetch
	PausesLanes   bool // the source is a LanePauser
	// Tick is the interval at which jobs that wait for a slot are checked. It is 0 if they are
	// never requeued.
	Tick time.Duration
}

// Load are the inputs of the budget that change. Each comes from one part of the engine.
type Load struct {
	Slots       int
	Cost        time.Duration // average handler run time; 0 = unknown
	Distance    time.Duration // a call to the broker and one to the stages
	Overlapping int           // unsettled jobs that have ended; see Overlaps
	BodySize    int           // usual bytes per delivery
	InFlight    int           // unsettled deliveries
	HeldSize    int           // mean size of the unsettled deliveries, in bytes
	Lanes       int           // lanes that have deliveries or are paused
	Queued      int           // jobs and batches that wait for a slot
	Requeuing   bool          // ordered jobs are on their way back to the broker
	Uncommitted int           // jobs whose Stage.Commit or Stage.Confirm has failed
	Reporting   int           // final failures whose report has not ended
	Parked      int           // suspects that wait while the gate is open
	Staged      bool          // decisions go through the stages
	Completing  int           // decisions that wait for the stages
	Waits       WaitLoad
	Batches     BatchLoad
}

// WaitLoad counts the jobs that wait in admission.
type WaitLoad struct {
	// Keyed counts the jobs that have a Wait.Key, and unkeyed the others.
	Keyed, Unkeyed int
	// Keeping counts the jobs that have a Wait.Keep and may be postponed. KeepingBytes is their total size.
	Keeping, KeepingBytes int
	// While OnDemand is set, the engine fetches only demand jobs, and while resting is set, none. See standby in core.
	OnDemand, Resting bool
	Demand            int
}

// HasJobs reports whether jobs wait in admission, or are fetched only on demand.
func (l WaitLoad) HasJobs() bool { return l.Keyed+l.Unkeyed > 0 || l.OnDemand }

func (l WaitLoad) limitRoom(room int) int {
	switch {
	case l.Resting:
		return 0
	case l.OnDemand:
		return min(room, l.Demand)
	}
	return room
}

// BatchLoad counts the jobs of the batches that have a slot, except for the first job of each.
type BatchLoad struct {
	// Closed counts those jobs in the batches that take no more.
	Closed int
	// Full counts them in the open batches, as if those were full.
	Full int
	// Doubled counts them in the open batches, as if those had twice their jobs.
	Doubled int
}

// Budget says how many jobs an engine may hold.
type Budget struct {
	Slots   int
	Window  int // most jobs that are queued for a slot or running
	Room    int // size of the next Receive; nothing is fetched unless it is positive
	Waiting int // most jobs that wait in admission although they could be postponed

	// A lane is paused when it reaches either limit.
	LaneRunnable, LaneTotal int

	// The next fields count the deliveries beyond one per slot that a push broker should send.
	// PushAhead of them keep the slots busy, and PushAheadLimit is the most that memory allows for that.
	PushAhead, PushAheadLimit int
	// PushBatches of them fill the batches.
	PushBatches int
	// PushWaiting of them replace the jobs that wait for their key or for a commit.
	PushWaiting int

	// The jobs that fit into spareBytes, and into the MaxBytes of every slot.
	SpareJobs, BulkJobs int
}

// PlanFetch computes the budget. It is the only place that decides how much an engine fetches.
func PlanFetch(limits Limits, load Load) Budget {
	b := Budget{Slots: load.Slots}
	b.SpareJobs = spareBytes / max(load.BodySize, load.HeldSize, 1)
	b.BulkJobs = load.Slots * min(limits.BulkBytes/max(load.HeldSize, 1), limits.MaxBulkSize)
	prefetch := min(limits.Prefetch, b.SpareJobs)

	ahead := 0
	b.PushAheadLimit = min(max(basePrefetch(load.Slots), load.fastJobs()), prefetch)
	if limits.prefetches(load.Cost) {
		fast := min(load.jobsWithin(fastLead), load.fastJobs())
		lead := limits.distanceLead(load.Distance)
		usual := min(load.jobsWithin(prefetchLead+lead), basePrefetch(load.Slots))
		ahead = min(max(usual, fast), prefetch)
		// Half a tick covers the time from an acknowledgement to the next delivery.
		b.PushAhead = min(load.jobsWithin(limits.Tick/2+lead), b.PushAheadLimit)
	}

	// Beside other handlers a batch may only double with each fetch, because the fetched jobs may
	// be of another type. They may also be larger than those that the batch has.
	b.PushBatches = min(load.Batches.Closed+load.Batches.Full, b.BulkJobs)
	batched := min(load.Batches.Closed+load.Batches.Doubled, b.BulkJobs)
	if limits.OnlyBulk {
		batched = b.PushBatches
	}
	b.Window = load.Slots + ahead + batched

	// A lane resumes when a quarter of each limit is free. Every slot must still have a job at that
	// point, and a batch must be able to fill.
	laneExtra := load.Slots + batched + min(batched, limits.BulkSize)
	b.LaneRunnable = load.Slots + ahead + laneExtra
	b.LaneTotal = load.Slots + max(ahead, min(laneBacklog, limits.Prefetch)) + laneExtra
	// Lanes with large jobs divide the memory. With two jobs, a lane resumes before it is empty.
	allLanes := load.Slots + laneExtra + spareBytes/max(load.HeldSize, 1)
	share := max(allLanes/max(load.Lanes, 1), 2)
	b.LaneRunnable = min(b.LaneRunnable, share)
	b.LaneTotal = min(b.LaneTotal, share)

	// Other jobs are fetched in place of those that wait for their key, a commit, a report or isolation.
	usualWaiting, mostWaiting := limits.waitLimits(load)
	setAside := min(load.Uncommitted+load.Reporting+load.Parked, load.Slots+prefetch)
	replaced := min(load.Waits.Keyed, mostWaiting) + setAside
	b.Waiting = mostWaiting
	b.PushWaiting = roundUp(replaced, usualWaiting, mostWaiting+setAside)

	overlapping := min(load.Overlapping, load.Slots, prefetch-ahead)
	b.Room = load.Waits.limitRoom(limits.room(load, b.Window, replaced+overlapping))
	return b
}

// jobsWithin returns how many jobs the slots finish in d.
func (l Load) jobsWithin(d time.Duration) int { return int(time.Duration(l.Slots) * d / l.Cost) }

// fastJobs returns how many bodies fit into fastBytes.
func (l Load) fastJobs() int { return fastBytes / max(l.BodySize, 1) }

// prefetches reports whether jobs of this duration are fetched before a slot is free. They are not
// if a job that waits behind one of them could be requeued.
func (l Limits) prefetches(cost time.Duration) bool {
	tooSlow := l.Tick > 0 && cost >= (StallTicks-1)*l.Tick
	return cost > 0 && !tooSlow && !l.NoPrefetch
}

// waitLimits returns how many jobs may wait in admission: as a rule, and with their Wait.Keep.
func (l Limits) waitLimits(load Load) (usual, most int) {
	if l.NoPrefetch || l.FixedPrefetch { // the broker sends no replacement for a waiting job
		return load.Slots / 2, load.Slots / 2
	}
	usual = max(load.Slots, 16)
	if load.Waits.Keeping == 0 {
		return usual, usual
	}
	size := max(load.Waits.KeepingBytes/load.Waits.Keeping, 1)
	return usual, usual + min(maxKept, keptBytes/size)
}

// room returns the size of the next Receive.
func (l Limits) room(load Load, window, replaced int) int {
	if load.Requeuing { // later jobs would overtake the requeued ones
		return 0
	}
	if l.PausesLanes { // each lane has its own limits, so a full lane does not block the others
		return window
	}
	// Every slot has its next job, so a later Receive can be larger at no cost.
	if load.Queued > max(load.Slots, window/2) {
		return 0
	}
	if load.Waits.Unkeyed > 0 { // every job would wait, so the backlog stays at the broker
		window = load.Slots
	}
	if !l.NoPrefetch {
		window += replaced
	}
	// Fetch half a window at a time, so that fetching overlaps with running and settling.
	room := min(window-load.InFlight, max(load.Slots, window/2))
	if load.Staged && l.BulkSize == 0 {
		return min(room, completionBacklog-load.Completing)
	}
	return room
}

// roundUp returns a size above n that doubles from step up to limit, or 0 for n = 0. Changing a
// push broker's prefetch is costly, so it changes in few steps.
func roundUp(n, step, limit int) int {
	size := min(n, 1) * step
	for size > 0 && size <= n && size < limit {
		size = min(2*size, limit)
	}
	return size
}
