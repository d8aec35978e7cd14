package concurrency

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// keyRow is the stored form of a semaphore.
type keyRow struct {
	Key            string        `db:"key,key"`
	Owners         string        `db:"holders"` // the ownerEntry of each owner, as a JSON array
	RunTime        time.Duration `db:"run_time"`
	FreedAt        time.Time     `db:"freed_at"`
	FullSince      time.Time     `db:"full_since"`
	RefusedAt      time.Time     `db:"refused_at"`
	NextReturn     time.Time     `db:"next_return"`
	ReturnInterval time.Duration `db:"return_interval"`
	ExpiresAt      time.Time     `db:"expires_at"`
}

type busyRow struct {
	Process   string    `db:"process,key"`
	Key       string    `db:"key,key"`
	Value     string    `db:"value"`
	Load      int       `db:"load"`
	ExpiresAt time.Time `db:"expires_at"`
}

var (
	keyRows  = table.New[keyRow]("consumer_concurrency_limits")
	busyRows = table.New[busyRow]("consumer_busiest_keys")
)

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

func (s tables) sync(ctx context.Context, owner string, sequence int, updates []update) ([]answer, error) {
	if len(updates) == 0 {
		return nil, nil
	}
	return state.Query(ctx, s.Store, func(tx *table.Tx) []answer {
		keys := make([]keyRow, len(updates))
		for i, u := range updates {
			keys[i].Key = u.key
		}
		keyRows.LockRows(tx, keys...)
		answers := make([]answer, len(updates))
		for i, u := range updates {
			sem := readSemaphore(tx, u.key)
			a, applied := sem.apply(sender{owner: owner, sequence: sequence}, u, microsAt(tx.Now()))
			if applied {
				writeSemaphore(tx, u.key, sem)
			}
			answers[i] = a
		}
		return answers
	})
}

func readSemaphore(tx *table.Tx, key string) *semaphore {
	row, found := keyRows.Get(tx, keyRow{Key: key})
	if !found {
		return &semaphore{freedAt: microsAt(tx.Now())}
	}
	sem := &semaphore{
		cost:           inMicros(row.RunTime),
		freedAt:        microsAt(row.FreedAt),
		fullSince:      microsAt(row.FullSince),
		refusedAt:      microsAt(row.RefusedAt),
		nextReturn:     microsAt(row.NextReturn),
		returnInterval: inMicros(row.ReturnInterval),
	}
	_ = json.Unmarshal([]byte(row.Owners), &sem.entries) // owners enter themselves again with their next renewal
	return sem
}

func writeSemaphore(tx *table.Tx, key string, sem *semaphore) {
	now := microsAt(tx.Now())
	end := sem.end(now)
	if end <= now {
		keyRows.Delete(tx, keyRow{Key: key})
		return
	}
	owners, _ := json.Marshal(sem.entries) // strings and finite numbers always encode
	keyRows.Put(tx, keyRow{
		Key: key, Owners: string(owners), RunTime: fromMicros(sem.cost), FreedAt: timeAt(sem.freedAt),
		FullSince: timeAt(sem.fullSince), RefusedAt: timeAt(sem.refusedAt), NextReturn: timeAt(sem.nextReturn),
		ReturnInterval: fromMicros(sem.returnInterval), ExpiresAt: timeAt(math.Ceil(end)),
	})
}

func microsAt(at time.Time) float64 {
	if at.IsZero() {
		return 0
	}
	return float64(at.UnixMicro())
}

func timeAt(micros float64) time.Time {
	if micros == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(math.RoundToEven(micros)))
}

func (s tables) usage(ctx context.Context, keys []listedKey) ([]KeyUsage, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) []KeyUsage {
		for _, k := range keys {
			keyRows.Load(tx, keyRow{Key: k.name})
		}
		usage := make([]KeyUsage, len(keys))
		for i, k := range keys {
			usage[i] = readSemaphore(tx, k.name).usage(microsAt(tx.Now()))
			usage[i].Key = k.value
		}
		return usage
	})
}

func (s tables) offerBusiest(ctx context.Context, process string, keys []listedKey) error {
	return s.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		busyRows.Lock(tx, process)
		for _, k := range keys {
			busyRows.Put(tx, busyRow{Process: process, Key: k.name, Value: k.value, Load: k.load, ExpiresAt: tx.Now().Add(listedFor)})
		}
		listed := listedRows(tx, process)
		busyRows.Delete(tx, listed[min(len(listed), maxListed):]...)
	})
}

func (s tables) busiest(ctx context.Context, process string) ([]listedKey, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) (keys []listedKey) {
		for _, row := range listedRows(tx, process) {
			keys = append(keys, listedKey{name: row.Key, value: row.Value})
		}
		return keys
	})
}

// listedRows returns the busiest key first.
func listedRows(tx *table.Tx, process string) []busyRow {
	listed := busyRows.Scan(tx, table.Of(process))
	smallsort.Stable(listed, func(a, b busyRow) int { return cmp.Compare(b.Load, a.Load) })
	return listed
}
