package postgres

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// maxLostClaims bounds a lease's row. The jobs of an older lost claim were requeued long ago.
const maxLostClaims = 1000

// leaseOwnerColumn is the column of consumer_leases that names the program which owns a lease.
const leaseOwnerColumn = "holder"

const (
	insertLease = `INSERT INTO {schema}.consumer_leases (id, queue, ` + leaseOwnerColumn + `, duration, expires_at)
		VALUES ($1, $2, $3, $4::bigint * interval '1 microsecond', clock_timestamp() + $4::bigint * interval '1 microsecond')`

	// A row that a handler's open transaction has locked is skipped.
	releaseRows = `UPDATE {schema}.consumer_jobs SET owner = NULL, claim = NULL
		WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.consumer_jobs WHERE ` + isClaimed + ` FOR UPDATE SKIP LOCKED))`

	// A closed lease stays for a while, so that no crash is counted for the rows that it has left behind.
	closeLease = `UPDATE {schema}.consumer_leases SET closed = true, expires_at = now() + interval '1 hour' WHERE id = $1`

	deleteEmptyLease = `DELETE FROM {schema}.consumer_leases WHERE id = $3
		AND NOT EXISTS (SELECT FROM {schema}.consumer_jobs WHERE ` + isClaimed + `)`
)

// newToken returns the id of a lease or a claim. Unlike the value of a sequence, it does not recur after a
// failover or a restore, and is known even if the reply is lost.
func newToken() int64 { return 1 + rand.Int64N(math.MaxInt64) }

// ownerName describes this program in consumer_leases.
func ownerName(process string) string {
	host, _ := os.Hostname()
	return pgsql.Text(fmt.Sprintf("%s on %s, pid %d", process, host, os.Getpid()))
}

// rowState is how far a claimed row has come.
type rowState uint8

const (
	unconfirmed rowState = iota // its claim may not be on disk yet
	confirmed
	settling // a settlement may have changed it
)

// lease is a row of consumer_leases, and the jobs that it owns. It is safe for concurrent use.
type lease struct {
	id    int64
	queue string
	term  leasetime.Term
	// lost is set once the server has said that the lease is gone, or the source has closed.
	lost   atomic.Bool
	onLost func()

	mu         sync.Mutex
	rows       map[*claimedRow]rowState
	lostClaims []int64
	unreported bool // the server does not know all of lostClaims
}

// lose ends the lease for its deliveries, and reports whether it was alive.
func (l *lease) lose() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost.Swap(true) {
		return false
	}
	for r := range l.rows {
		r.loseClaim()
	}
	l.onLost()
	return true
}

func (l *lease) isLost() bool { return l.lost.Load() }

func (l *lease) hold(rows []*claimedRow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range rows {
		l.rows[r] = unconfirmed
	}
}

func (l *lease) beginSettling(r *claimedRow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rows[r] = settling
}

func (l *lease) forget(r *claimedRow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, held := l.rows[r]
	for _, unsettled := range [...]*unsettledRows{r.ofClaim, r.ofKey} {
		if held && unsettled != nil {
			unsettled.Add(-1)
		}
	}
	delete(l.rows, r)
}

func (l *lease) unconfirmedRows() (rows []*claimedRow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r, state := range l.rows {
		if state == unconfirmed {
			rows = append(rows, r)
		}
	}
	return rows
}

// confirm records that a row's claim is on disk. It returns false if the row is being settled, or has been.
func (l *lease) confirm(r *claimedRow) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	state, held := l.rows[r]
	if !held || state == settling {
		return false
	}
	l.rows[r] = confirmed
	return true
}

// addLostClaim records a claim that may have taken jobs which the source has not received.
func (l *lease) addLostClaim(token int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lostClaims = append(l.lostClaims[max(len(l.lostClaims)-maxLostClaims+1, 0):], token)
	l.unreported = true
}

// dropClaim gives up the rows of a claim. If the database still has some under it, recovery requeues them.
func (l *lease) dropClaim(token int64) {
	l.addLostClaim(token)
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.rows, func(r *claimedRow, _ rowState) bool { return r.claim == token })
}

// unreportedClaims returns all lost claims, or nil if the server knows them.
func (l *lease) unreportedClaims() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.unreported {
		return nil
	}
	return slices.Clone(l.lostClaims)
}

func (l *lease) markReported(claims []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unreported = !slices.Equal(claims, l.lostClaims)
}

// giveUp returns the statements that requeue the lease's jobs with their checkpoints, and count no crash.
func (l *lease) giveUp() []pgsql.Statement {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids, claims := keysOf(slices.Collect(maps.Keys(l.rows)))
	statements := []pgsql.Statement{pgsql.Exec(closeLease, l.id)}
	for r := range l.rows {
		statements = r.appendProgress(statements)
	}
	statements = append(statements, pgsql.Exec(releaseRows, ids, claims))
	if len(l.lostClaims) == 0 {
		statements = append(statements, pgsql.Exec(deleteEmptyLease, ids, claims, l.id))
	}
	return statements
}

// takeLease gives the source a new lease, and runs further statements in the same transaction.
func (s *source) takeLease(ctx context.Context, also ...pgsql.Statement) error {
	l := &lease{id: newToken(), queue: s.binding.Queue, onLost: s.wake, rows: map[*claimedRow]rowState{}}
	owner := ownerName(fmt.Sprintf("%s/%d", s.binding.Process, s.binding.Replica))
	began := time.Now()
	err := run(ctx, s.driver.work, append(also, pgsql.Exec(insertLease, l.id, l.queue, owner, s.options.Lease.Microseconds()))...)
	if err != nil {
		return err
	}
	l.term.Renew(began, s.options.Lease)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases = append(s.leases, l)
	return nil
}

// liveLease returns a lease under which the source may claim, and replaces a lost one. Calls must not overlap.
func (s *source) liveLease(ctx context.Context) (*lease, error) {
	if s.currentLease() == nil {
		err := s.replaceLease(ctx)
		if err != nil {
			return nil, err
		}
	}
	l := s.currentLease()
	if l == nil || l.term.HasLapsed() {
		return nil, fmt.Errorf("no answer within the lease of %s: %w", s.options.Lease, context.DeadlineExceeded)
	}
	return l, nil
}

func (s *source) replaceLease(ctx context.Context) error {
	err := s.giveUpLostLeases(ctx)
	if err != nil {
		return err
	}
	err = s.takeLease(ctx)
	if err != nil {
		return err
	}
	s.driver.keeper.hurry()
	s.cursor.rewind()
	return nil
}

// loseLease ends a lease that the server no longer has.
func (s *source) loseLease(l *lease) {
	wasAlive := l.lose()
	if wasAlive {
		s.warn("this consumer's lease was over and its jobs were given to others", "lease", l.id)
	}
}

// currentLease returns nil if the lease is lost.
func (s *source) currentLease() *lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.leases) == 0 || s.leases[len(s.leases)-1].isLost() {
		return nil
	}
	return s.leases[len(s.leases)-1]
}

func (s *source) allLeases() []*lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.leases)
}

// giveUpLostLeases requeues what other workers have not recovered yet. It is safe to repeat.
func (s *source) giveUpLostLeases(ctx context.Context) error {
	for _, l := range s.allLeases() {
		if !l.isLost() {
			continue
		}
		statements := l.giveUp()
		if s.keys != nil {
			statements = append(statements, pgsql.Exec(recoverClaims, []string{l.queue}))
		}
		err := run(ctx, s.driver.work, append(statements, s.driver.notification(l.queue))...)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.leases = slices.DeleteFunc(s.leases, func(other *lease) bool { return other == l })
		s.mu.Unlock()
		s.driver.watcher.announce(l.queue)
	}
	return nil
}
