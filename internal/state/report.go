package state

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
)

var (
	writeReportScript = LoadScript(sources, "write_report")
	readReportsScript = LoadScript(sources, "read_reports")
)

// WaitingReports is the Topic.Kind of the reports about the jobs that a limit holds back.
const WaitingReports = "waiting"

// Topic names a set of reports. A report is a small JSON value that one owner writes and that expires.
type Topic struct {
	Kind string // The feature that writes the reports.
	Name string // A process, or any other part of the feature's data.
}

func (t Topic) redisKey() string { return t.Kind + ":1:{" + t.Name + "}" }

// Report is the latest value of one owner.
type Report[T any] struct {
	Value T
	// Age is the time from the write to the read, on the store's clock.
	Age time.Duration
}

type reportRow struct {
	Kind      string    `db:"kind,key"`
	Name      string    `db:"name,key"`
	Owner     string    `db:"owner,key"`
	Report    string    `db:"report"`
	WrittenAt time.Time `db:"written_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

var reportRows = table.New[reportRow]("consumer_reports")

// upsertReport spares a read of the clock, and the round trip for it.
var upsertReport = pgsql.NewCarrier(`INSERT INTO {schema}.consumer_reports (kind, name, owner, report, written_at, expires_at)
	SELECT $1::text, $2::text, $3::text, $4::text, now(), now() + $5::interval WHERE {settings}
	ON CONFLICT (kind, name, owner) DO UPDATE SET report = excluded.report, written_at = excluded.written_at, expires_at = excluded.expires_at`, 5)

// WriteReport replaces the report of an owner. A lifetime of 0 deletes it.
func (s *Store) WriteReport(ctx context.Context, topic Topic, owner string, lifetime time.Duration, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if !s.HasTables() {
		args := []string{owner, strconv.FormatInt(lifetime.Milliseconds(), 10), string(text)}
		_, err = s.Run(ctx, writeReportScript, Call{Key: topic.redisKey(), Args: args})
		return err
	}
	// The write needs no lock, because it does not depend on the old row.
	return s.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		if tx.HasSQL() {
			tx.Queue(upsertReport.Exec(pgsql.Text(topic.Kind), pgsql.Text(topic.Name), pgsql.Text(owner), pgsql.Text(string(text)), lifetime))
			return
		}
		now := tx.Now()
		reportRows.Put(tx, reportRow{Kind: topic.Kind, Name: topic.Name, Owner: owner, Report: string(text), WrittenAt: now, ExpiresAt: now.Add(lifetime)})
	})
}

// ReadReports returns the reports of a topic in any order. It skips those that are not a T.
func ReadReports[T any](ctx context.Context, s *Store, topic Topic) ([]Report[T], error) {
	stored, err := s.readReports(ctx, topic)
	var all []Report[T]
	for _, raw := range stored {
		report := Report[T]{Age: raw.Age}
		unreadable := json.Unmarshal([]byte(raw.Value), &report.Value)
		if unreadable == nil {
			all = append(all, report)
		}
	}
	return all, err
}

func (s *Store) readReports(ctx context.Context, topic Topic) ([]Report[string], error) {
	if s.HasTables() {
		return Query(ctx, s, func(tx *table.Tx) (all []Report[string]) {
			for _, row := range reportRows.Scan(tx, table.Of(topic.Kind, topic.Name)) {
				all = append(all, Report[string]{Value: row.Report, Age: max(tx.Now().Sub(row.WrittenAt), 0)})
			}
			return all
		})
	}
	lines, err := s.Run(ctx, readReportsScript, Call{Key: topic.redisKey()})
	var all []Report[string]
	for _, line := range lines {
		age, text, _ := strings.Cut(line, " ")
		all = append(all, Report[string]{Value: text, Age: time.Duration(parseInt(age)) * time.Millisecond})
	}
	return all, err
}
