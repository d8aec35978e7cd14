package outbox

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// partitionKey is a hash of an ordering key, which keeps held rows small. A collision only
// makes two keys wait for each other. A debounce key takes its place, because an older row that
// is published late would supersede a newer one.
type partitionKey uint64

const noKey partitionKey = 0

var keySeed = maphash.MakeSeed()

// row is one outbox row. If neither done nor invalid is set, it stays in the table.
type row struct {
	id      int64
	body    []byte
	created int64 // Unix microseconds
	age     time.Duration
	out     core.Outgoing
	key     partitionKey

	done    bool  // the broker has the job
	invalid error // why the row can never be published
	failed  error // why this attempt failed
}

func (r *row) decode(delayMs int64) error {
	job, err := core.Decode(r.body)
	if err != nil {
		return fmt.Errorf("invalid job: %w", err)
	}
	if delayMs < 0 || delayMs > math.MaxInt64/int64(time.Millisecond) {
		return fmt.Errorf("delay_ms %d is out of range", delayMs)
	}
	if job.ID == "" { // a derived id stays the same if the row is relayed again
		job.ID = jobid.Derive(fmt.Sprintf("outbox/%d/%d", r.id, r.created), r.body)
	}
	r.out = core.Outgoing{Job: job, Delay: max(time.Duration(delayMs)*time.Millisecond-r.age, 0)}
	return nil
}

// findKey sets the key of a valid row.
func (r *row) findKey(orderBy string) {
	key := cmp.Or(duplicate.DebounceKey(r.out.Job), r.out.Job.OrderingKeyBy(orderBy))
	if key != "" {
		r.key = partitionKey(maphash.String(keySeed, key) | 1) // the low bit keeps it from being noKey
	}
}

// publishIDMember is the member of meta by which tracking tells publishes apart.
const publishIDMember = "publishId"

// setPublishID makes every relay of this row the same publish. The creation time tells rows
// apart after the table's sequence is reset.
func (r *row) setPublishID(process string) error {
	if r.out.Job.Meta.String(publishIDMember) != "" {
		return nil
	}
	hash := sha256.New()
	fmt.Fprintf(hash, "%d/%d/%s\x00", r.id, r.created, process)
	hash.Write(r.body)
	return r.out.Job.Meta.Set(publishIDMember, base64.RawURLEncoding.EncodeToString(hash.Sum(nil)[:12]))
}

// needsState reports whether publishing the row fails while the state store is down.
func (r *row) needsState() bool {
	return r.out.Job.Meta.Get("uniqueKey") != nil || duplicate.DebounceKey(r.out.Job) != ""
}

// rejection is the text for the error column.
func (r *row) rejection() string { return sqldb.Text(errtext.ForRecord(r.invalid.Error())) }

func filter(rows []*row, keep func(*row) bool) []*row {
	return slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return !keep(r) })
}

func idsOf(rows []*row) []int64 {
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.id
	}
	return ids
}
