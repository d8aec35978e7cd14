package core

import "time"

// The window limits the deliveries in flight: one per slot, plus as many as the slots finish
// within prefetchLead, up to basePrefetch. Slow jobs are therefore not prefetched, and fast ones
// arrive in batches.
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
	completionBacklog = 2 * maxSettleBatch
)

// basePrefetch is the prefetch limit for all but very fast jobs.
func basePrefetch(slots int) int { return max(2*slots, 64) }

// defaultPrefetch is the default prefetch limit for very fast jobs.
func defaultPrefetch(slots int) int { return max(2*slots, 1024) }

// fetchLimits are the inputs of the budget that do not change once the source is open.
type fetchLimits struct {
	prefetch      int  // most deliveries beyond one per slot
	bulkSize      int  // the highest BulkOptions.Size
	bulkBytes     int  // the highest BulkOptions.MaxBytes
	onlyBulk      bool // fetching for a batch cannot bring jobs that need other slots
	noPrefetch    bool // see Capabilities.NoPrefetch
	fixedPrefetch bool // the source's own config sets its prefetch
	pausesLanes   bool // the source is a LanePauser
	// tick is the interval at which jobs that wait for a slot are checked. It is 0 if they are
	// never requeued.
	tick time.Duration
}

// engineLoad are the inputs of the budget that change. Each comes from one part of the engine.
type engineLoad struct {
	slots       int
	cost        time.Duration // average handler run time; 0 = unknown
	bodySize    int           // usual bytes per delivery
	inFlight    int           // unsettled deliveries
	heldSize    int           // mean size of the unsettled deliveries, in bytes
	lanes       int           // lanes that have deliveries or are paused
	queued      int           // jobs and batches that wait for a slot
	requeuing   bool          // ordered jobs are on their way back to the broker
	uncommitted int           // jobs whose Stage.Commit has failed
	parked      int           // suspects that wait while the gate is open
	staged      bool          // decisions go through the stages
	completing  int           // decisions that wait for the stages
	waits       waitLoad
	batches     batchLoad
}

// waitLoad counts the jobs that wait in admission.
type waitLoad struct {
	// keyed counts the jobs that have a Wait.Key, and unkeyed the others.
	keyed, unkeyed int
	// keeping counts the jobs that have a Wait.Keep and may be postponed. keepingBytes is their total size.
	keeping, keepingBytes int
	// While onDemand is set, the engine fetches only demand jobs, and while resting is set, none. See standby.
	onDemand, resting bool
	demand            int
}

func (l waitLoad) hasJobs() bool { return l.keyed+l.unkeyed > 0 || l.onDemand }

func (l waitLoad) limitRoom(room int) int {
	switch {
	case l.resting:
		return 0
	case l.onDemand:
		return min(room, l.demand)
	}
	return room
}

// batchLoad counts the jobs of the batches that have a slot, except for the first job of each.
type batchLoad struct {
	// closed counts those jobs in the batches that take no more.
	closed int
	// full counts them in the open batches, as if those were full.
	full int
	// doubled counts them in the open batches, as if those had twice their jobs.
	doubled int
}

// fetchBudget says how many jobs an engine may hold.
type fetchBudget struct {
	slots   int
	window  int // most jobs that are queued for a slot or running
	room    int // size of the next Receive; nothing is fetched unless it is positive
	waiting int // most jobs that wait in admission although they could be postponed

	// A lane is paused when it reaches either limit.
	laneRunnable, laneTotal int

	// The next fields count the deliveries beyond one per slot that a push broker should send.
	// pushAhead of them keep the slots busy, and pushAheadLimit is the most that memory allows for that.
	pushAhead, pushAheadLimit int
	// pushBatches of them fill the batches.
	pushBatches int
	// pushWaiting of them replace the jobs that wait for their key or for a commit.
	pushWaiting int

	// The jobs that fit into spareBytes, and into the MaxBytes of every slot.
	spareJobs, bulkJobs int
}

// planFetch computes the budget. It is the only place that decides how much an engine fetches.
func planFetch(limits fetchLimits, load engineLoad) fetchBudget {
	b := fetchBudget{slots: load.slots}
	b.spareJobs = spareBytes / max(load.bodySize, load.heldSize, 1)
	b.bulkJobs = load.slots * min(limits.bulkBytes/max(load.heldSize, 1), MaxBulkSize)
	prefetch := min(limits.prefetch, b.spareJobs)

	ahead := 0
	b.pushAheadLimit = min(max(basePrefetch(load.slots), load.fastJobs()), prefetch)
	if limits.prefetches(load.cost) {
		fast := min(load.jobsWithin(fastLead), load.fastJobs())
		usual := min(load.jobsWithin(prefetchLead), basePrefetch(load.slots))
		ahead = min(max(usual, fast), prefetch)
		// Half a tick covers the time from an acknowledgement to the next delivery.
		b.pushAhead = min(load.jobsWithin(limits.tick/2), b.pushAheadLimit)
	}

	// Beside other handlers a batch may only double with each fetch, because the fetched jobs may
	// be of another type. They may also be larger than those that the batch has.
	b.pushBatches = min(load.batches.closed+load.batches.full, b.bulkJobs)
	batched := min(load.batches.closed+load.batches.doubled, b.bulkJobs)
	if limits.onlyBulk {
		batched = b.pushBatches
	}
	b.window = load.slots + ahead + batched

	// A lane resumes when a quarter of each limit is free. Every slot must still have a job at that
	// point, and a batch must be able to fill.
	laneExtra := load.slots + batched + min(batched, limits.bulkSize)
	b.laneRunnable = load.slots + ahead + laneExtra
	b.laneTotal = load.slots + max(ahead, min(laneBacklog, limits.prefetch)) + laneExtra
	// Lanes with large jobs divide the memory. With two jobs, a lane resumes before it is empty.
	allLanes := load.slots + laneExtra + spareBytes/max(load.heldSize, 1)
	share := max(allLanes/max(load.lanes, 1), 2)
	b.laneRunnable = min(b.laneRunnable, share)
	b.laneTotal = min(b.laneTotal, share)

	// Other jobs are fetched in place of those that wait for their key, a commit or isolation.
	usualWaiting, mostWaiting := limits.waitLimits(load)
	setAside := min(load.uncommitted+load.parked, load.slots+prefetch)
	replaced := min(load.waits.keyed, mostWaiting) + setAside
	b.waiting = mostWaiting
	b.pushWaiting = roundUp(replaced, usualWaiting, mostWaiting+setAside)

	b.room = load.waits.limitRoom(limits.room(load, b.window, replaced))
	return b
}

// jobsWithin returns how many jobs the slots finish in d.
func (l engineLoad) jobsWithin(d time.Duration) int { return int(time.Duration(l.slots) * d / l.cost) }

// fastJobs returns how many bodies fit into fastBytes.
func (l engineLoad) fastJobs() int { return fastBytes / max(l.bodySize, 1) }

// prefetches reports whether jobs of this duration are fetched before a slot is free. They are not
// if a job that waits behind one of them could be requeued.
func (l fetchLimits) prefetches(cost time.Duration) bool {
	tooSlow := l.tick > 0 && cost >= (stallTicks-1)*l.tick
	return cost > 0 && !tooSlow && !l.noPrefetch
}

// waitLimits returns how many jobs may wait in admission: as a rule, and with their Wait.Keep.
func (l fetchLimits) waitLimits(load engineLoad) (usual, most int) {
	if l.noPrefetch || l.fixedPrefetch { // the broker sends no replacement for a waiting job
		return load.slots / 2, load.slots / 2
	}
	usual = max(load.slots, 16)
	if load.waits.keeping == 0 {
		return usual, usual
	}
	size := max(load.waits.keepingBytes/load.waits.keeping, 1)
	return usual, usual + min(maxKept, keptBytes/size)
}

// room returns the size of the next Receive.
func (l fetchLimits) room(load engineLoad, window, replaced int) int {
	if load.requeuing { // later jobs would overtake the requeued ones
		return 0
	}
	if l.pausesLanes { // each lane has its own limits, so a full lane does not block the others
		return window
	}
	// Every slot has its next job, so a later Receive can be larger at no cost.
	if load.queued > max(load.slots, window/2) {
		return 0
	}
	if load.waits.unkeyed > 0 { // every job would wait, so the backlog stays at the broker
		window = load.slots
	}
	if !l.noPrefetch {
		window += replaced
	}
	// Fetch half a window at a time, so that fetching overlaps with running and settling.
	room := min(window-load.inFlight, max(load.slots, window/2))
	if load.staged && l.bulkSize == 0 {
		return min(room, completionBacklog-load.completing)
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
