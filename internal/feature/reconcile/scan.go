package reconcile

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
)

// The cooldown is the time between two surveys of a process. These are its bounds while the queue has jobs.
const (
	minCooldown = 15 * time.Second
	maxCooldown = time.Minute
)

// scan is the result of reading the queues of a process once, at its current address and at all previous ones.
// A queue is searched if the scan has read all its messages. Of any other queue, the scan has only the counts.
type scan struct {
	began    time.Time
	settings *config.Config
	// addresses lists the addresses that the scan has tried to read.
	addresses []address.Address
	// messages maps a job's id to the messages that were found for it.
	messages map[string][]Message
	// isComplete is true if each queue was either searched or idle. Then messages has every job that is due.
	isComplete bool

	// size counts the messages. It omits the delayed ones of a queue that was not searched.
	size int64
	// oldestReadyDue estimates when the oldest ready job became due. It equals began if no job is ready, and is zero if
	// the time is unknown.
	oldestReadyDue time.Time
	// hasBacklog is true if a queue may have ready jobs that no worker has fetched.
	hasBacklog bool
	// mayHideOlderJobs is true if a job that was due before oldestReadyDue may still be waiting, for example in a
	// worker's buffer.
	mayHideOlderJobs bool
	// hasUnexplainedDelayed is true if a queue that was not searched has more delayed messages than the tracking
	// records account for.
	// Such a message can be the retry of a job whose failure was not recorded, or a job that a limit has postponed.
	hasUnexplainedDelayed bool
}

// scanProcess reads all queues of a process. An error at a previous address only makes the scan incomplete.
func (r *Reconciler) scanProcess(ctx context.Context, process *config.Process) (*scan, error) {
	r.scanSlots <- struct{}{}
	defer func() { <-r.scanSlots }()
	s := &scan{began: time.Now(), isComplete: true, messages: map[string][]Message{}, settings: r.Config()}
	s.oldestReadyDue = s.began
	previous, err := r.Addresses.Previous(ctx, process)
	if err != nil {
		return nil, err
	}
	// A job that a worker has fetched may be missing from the broker's counts, so ask the hosts too.
	fleetWorkers := roster{currentID: r.Queues.AddressID(process)}
	fleetWorkers.workers, fleetWorkers.seesAll = r.Fleet.ReadWorkers(ctx)
	// Read the previous addresses first. A job that is moved during the scan is then found at the current address.
	for _, old := range previous {
		s.addresses = append(s.addresses, old.Address)
		err = old.Unreachable
		if old.Queue != nil {
			const isPrevious = true
			previousWorkers := fleetWorkers.at(r, old.Queue, isPrevious)
			err = r.scanQueue(ctx, s, old.Queue, previousWorkers)
		}
		// An operator may shut down a previous broker once it is empty, so an error of such a broker hides no job.
		if err != nil && !old.WasEmpty() {
			s.markIncomplete()
		}
	}
	s.addresses = append(s.addresses, r.Queues.Address(process))
	currentWorkers := fleetWorkers.at(r, process, false)
	err = r.scanQueue(ctx, s, process, currentWorkers)
	// A job that an operator is moving may be at neither address when the scan reads it.
	if s.isComplete && r.isMoving(ctx, process.Name) {
		s.markIncomplete()
	}
	return s, cmp.Or(err, ctx.Err())
}

// markIncomplete records that jobs may be waiting where the scan cannot see them.
func (s *scan) markIncomplete() {
	s.isComplete = false
	s.mayHideOlderJobs = true
	s.hasBacklog = true
}

// scanQueue adds one queue to a scan. It searches the queue if it can, and otherwise relies on the queue's counts.
//
// w sums up the queue's workers: they have fetched w.held jobs, and are running w.running of them. If w.seesAll is
// false, those numbers may omit some hosts.
func (r *Reconciler) scanQueue(ctx context.Context, s *scan, queue *config.Process, w workers) error {
	counting, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	stats, err := r.Queues.InspectQueue(counting, queue)
	if err != nil && !errors.Is(err, host.ErrNoCounts) {
		return err
	}
	// A previous queue that no longer exists adds nothing, unless delayed jobs remain.
	isDeleted := stats.Ready == nil && queue.Traits.NoCountIfMissing
	if isDeleted && w.isPrevious && valueOf(stats.Delayed) == 0 {
		return nil
	}
	s.size += valueOf(stats.Ready) + max(valueOf(stats.InFlight), w.held)
	queueOldestDue := r.headDue(queue, stats, w, s.began)
	s.oldestReadyDue = earlier(s.oldestReadyDue, queueOldestDue)
	s.hasBacklog = s.hasBacklog || hasBacklog(queue, stats, w)
	hasBufferedJobs := w.held > w.running
	isAgeUnknown := valueOf(stats.Ready) > 0 && stats.OldestSeconds == nil
	s.mayHideOlderJobs = s.mayHideOlderJobs || hasBufferedJobs || !w.seesAll || isAgeUnknown

	isSearched := r.search(ctx, s, queue, stats)
	if isSearched {
		s.size += valueOf(stats.Delayed)
		return nil
	}
	// Without a search, the counts must prove that no job is ready and that no worker holds one.
	s.isComplete = s.isComplete && isEmpty(stats, w) && isIdle(stats, w)
	if valueOf(stats.Delayed) > 0 {
		// Recount counts a delayed message as ready if no record explains its delay.
		readyBefore := valueOf(stats.Ready)
		isRecounted := r.Queues.Recount(ctx, queue.Name, &stats) != nil
		s.hasUnexplainedDelayed = s.hasUnexplainedDelayed || !isRecounted || valueOf(stats.Ready) > readyBefore
	}
	return nil
}

// cooldown returns the time until the next survey, which grows with the cost of the scan. It is 0 for an empty queue,
// 15 s for up to 2,500 messages, 30 s for 5,000, and a minute for 10,000 or more.
func (s *scan) cooldown() time.Duration {
	if s.size == 0 {
		return 0
	}
	proportional := maxCooldown * time.Duration(min(s.size, maxSearched)) / maxSearched
	return max(minCooldown, proportional)
}

// has reports whether the scan has found a message of a job.
func (s *scan) has(job Job) bool {
	if job.Matches == nil {
		return len(s.messages[job.ID]) > 0
	}
	for _, copies := range s.messages {
		if slices.ContainsFunc(copies, job.Matches) {
			return true
		}
	}
	return false
}

// wouldFind reports whether the scan is sure to have found a job if the job is at one of the scanned addresses.
func (s *scan) wouldFind(job Job) bool {
	// The scan has not read the unexplained delayed messages. Any job with a tracking record may be one of them.
	isTracked := job.Address != nil
	mayBeDelayed := isTracked && s.hasUnexplainedDelayed
	return s.isComplete && !mayBeDelayed
}

// covers reports whether the address of a job is among the scanned addresses.
func (s *scan) covers(job Job) bool {
	if job.Address == nil || slices.Contains(s.addresses, *job.Address) {
		return true
	}
	// Another program may know the same server under another transport name. So if this config lacks the name, the
	// queue alone decides. If this config has the name, the name means another server.
	_, isConfigured := host.FindEndpoint(s.settings, job.Address.Transport)
	return !isConfigured && slices.ContainsFunc(s.addresses, job.Address.SameQueue)
}

// goneBefore returns a cutoff: a participant's jobs that were due before it are no longer in the queue.
// isOwn reports whether a job id belongs to that participant. The result is the zero time if the scan is incomplete.
//
// The cutoff is the creation time of the participant's oldest due message, or the start of the scan if it has none.
// For example, if that message was created at 10:05, a job that was due at 10:00 is gone: a job is never due before
// it is created.
func (s *scan) goneBefore(isOwn func(id string) bool) time.Time {
	if !s.isComplete {
		return time.Time{}
	}
	oldest := s.began
	for id, copies := range s.messages {
		for _, m := range copies {
			if isOwn(id) && !m.due.After(s.began) {
				oldest = earlier(oldest, m.created)
			}
		}
	}
	return oldest
}

// valueOf returns 0 for an unknown count.
func valueOf(n *int64) int64 { return *cmp.Or(n, new(int64)) }
