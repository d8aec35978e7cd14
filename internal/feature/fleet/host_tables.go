package fleet

import (
	"context"
	_ "embed"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

const (
	// maxGap is the longest time without any heartbeat or reader that is not taken for an outage.
	maxGap           = 5 * time.Second
	contactRetention = 24 * time.Hour

	// onlyRow is the key in a table with one row.
	onlyRow = "fleet"
)

type hostRow struct {
	ID        string    `db:"id,key"`
	Name      string    `db:"name"`
	SeenAt    time.Time `db:"seen_at"`
	Heartbeat string    `db:"heartbeat"`
	ExpiresAt time.Time `db:"expires_at"`
}

// contactRow has the time of the latest call, and the latest gap between two calls.
type contactRow struct {
	Name      string    `db:"name,key"`
	CalledAt  time.Time `db:"called_at"`
	GapFrom   time.Time `db:"gap_from"`
	GapTo     time.Time `db:"gap_to"`
	ExpiresAt time.Time `db:"expires_at"`
}

var (
	hostRows      = table.New[hostRow]("consumer_hosts")
	hostsByExpiry = hostRows.By("expires_at")
	contactRows   = table.New[contactRow]("consumer_fleet_contact")
)

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

//go:embed sql/beat.sql
var beatOfKnownHost string

// hostLifetime includes the end of the retention.
const hostLifetime = hostRetention + time.Millisecond

// writeHeartbeat takes no lock for a known host, which alone writes its row.
func (s tables) writeHeartbeat(ctx context.Context, beat heartbeat) error {
	body, err := json.Marshal(beat)
	if err != nil {
		return err
	}
	if s.HasSQL() {
		var changed int64
		update := pgsql.Exec(beatOfKnownHost, pgsql.Text(beat.ID), pgsql.Text(beat.Name), pgsql.Text(string(body)), hostLifetime, onlyRow, contactRetention, maxGap)
		update.Affected = &changed
		err = s.Update(ctx, func(tx *table.Tx) {
			tx.CommitAsync()
			tx.Queue(update)
		})
		if err != nil || changed > 0 {
			return err
		}
	}
	return s.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		contactRows.Load(tx, contactRow{Name: onlyRow})
		row, known := hostRows.Get(tx, hostRow{ID: beat.ID})
		if !known && !makeRoomForHost(tx) {
			return
		}
		contact := nextContact(tx)
		row.Name = beat.Name
		row.Heartbeat = string(body)
		row.SeenAt = contact.CalledAt
		row.ExpiresAt = row.SeenAt.Add(hostLifetime)
		hostRows.Put(tx, row)
		contactRows.Put(tx, contact)
	})
}

// makeRoomForHost reports whether there is room. At the limit it removes the host that has been lost for longest.
func makeRoomForHost(tx *table.Tx) bool {
	hostRows.Lock(tx, onlyRow)
	contactRows.Load(tx, contactRow{Name: onlyRow})
	if hostRows.Count(tx, table.Range{}) < maxHosts {
		return true
	}
	oldest, _ := hostsByExpiry.First(tx, table.Range{})
	if tx.Now().Sub(oldest.SeenAt) < lostAfter {
		return false
	}
	hostRows.Delete(tx, oldest)
	return true
}

// nextContact returns the row that records this call. It needs no lock: calls that overlap were
// made while the store was up, so each of their rows is true.
func nextContact(tx *table.Tx) contactRow {
	row, found := contactRows.Get(tx, contactRow{Name: onlyRow})
	if !found {
		row.CalledAt = time.UnixMilli(0)
	}
	now := tx.Now().Truncate(time.Millisecond)
	if now.Sub(row.CalledAt) > maxGap {
		row.GapFrom = row.CalledAt
		row.GapTo = now
	}
	row.CalledAt = now
	row.ExpiresAt = now.Add(contactRetention)
	return row
}

func (s tables) removeHeartbeat(ctx context.Context, id string) (bool, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) bool {
		tx.CommitAsync()
		hostRows.Lock(tx, id)
		_, found := hostRows.Get(tx, hostRow{ID: id})
		hostRows.Delete(tx, hostRow{ID: id})
		return found
	})
}

func (s tables) readRoster(ctx context.Context) (roster, error) {
	var rows []hostRow
	var contact contactRow
	err := s.Update(ctx, func(tx *table.Tx) {
		contactRows.Load(tx, contactRow{Name: onlyRow})
		rows = hostRows.Scan(tx, table.Range{})
		contact = nextContact(tx)
	})
	if err != nil {
		return roster{}, err
	}
	// A user or a server that cannot write still gets the list.
	_ = s.Quiet().Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		contactRows.Put(tx, contact)
	})
	r := roster{at: contact.CalledAt.UTC(), gapFrom: contact.GapFrom.UTC(), gapTo: contact.GapTo.UTC()}
	for _, row := range rows {
		beat, ok := decodeHeartbeat(row.Heartbeat, row.SeenAt.UTC(), r.at)
		if ok {
			r.hosts = append(r.hosts, beat)
		}
	}
	r.markLost()
	r.sortHosts()
	return r, nil
}

func (s tables) longestSilence(ctx context.Context) (time.Duration, error) {
	return state.Query(ctx, s.Store, func(tx *table.Tx) time.Duration {
		oldest, found := hostsByExpiry.First(tx, table.Range{})
		if !found {
			return 0
		}
		return tx.Now().Sub(oldest.SeenAt).Truncate(time.Millisecond)
	})
}
