package redisstore

import (
	"context"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // the only hash that Redis offers to scripts; it detects a change
	"encoding/hex"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// fieldLifetime is how long an index stays after the last tracker that names its field.
	fieldLifetime = 24 * time.Hour
	seqDigits     = 14
	missedPage    = 128
)

// fieldMember sorts the records of one term by their sequence numbers.
func fieldMember(r recordstore.Listed) string { return fmt.Sprintf("%0*x%s", seqDigits, r.Seq, r.Key) }

func parseFieldMembers(reply *redis.Cmd) ([]recordstore.Listed, error) {
	members, err := reply.StringSlice()
	records := make([]recordstore.Listed, len(members))
	for i, member := range members {
		seq, err := strconv.ParseInt(member[:min(len(member), seqDigits)], 16, 64)
		if err != nil || len(member) < seqDigits {
			return nil, fmt.Errorf("read the index of a field: %w", codec.ErrUnreadable)
		}
		records[i] = recordstore.Listed{Key: member[seqDigits:], Seq: seq}
	}
	return records, err
}

func buildMark(name string, below int64) string { return name + " " + strconv.FormatInt(below, 10) }

// fieldIndexes implements recordstore.FieldIndexes.
type fieldIndexes struct{ store *store }

// onField runs an operation of fieldScript.
func (x fieldIndexes) onField(ctx context.Context, field string, args ...any) *redis.Cmd {
	keys := []string{x.store.prefix + keyField + field, x.store.prefix + keyEvents, x.store.prefix + keyEnvelopes}
	return fieldScript.Run(ctx, x.store.client, keys, args...)
}

func (x fieldIndexes) Coverage(ctx context.Context, field string) (recordstore.Coverage, error) {
	marks, err := x.onField(ctx, field, "coverage", fieldLifetime.Milliseconds()).StringSlice()
	if len(marks) == 0 {
		return recordstore.Coverage{}, err
	}
	name, progress, _ := strings.Cut(marks[0], " ")
	below, _ := strconv.ParseInt(progress, 10, 64) // written by buildMark
	return recordstore.Coverage{Build: name, Below: below, Missed: marks[1]}, nil
}

func (x fieldIndexes) StartBuild(ctx context.Context, field string) error {
	noEvents := codec.Encode(nil, new([]jobrecord.Event), recordstore.EventsLayout)
	return x.onField(ctx, field, "start", fieldLifetime.Milliseconds(), buildMark(rand.Text(), recordstore.MaxSeq), streamField, noEvents).Err()
}

func (x fieldIndexes) AdvanceBuild(ctx context.Context, field string, c recordstore.Coverage, below int64) (bool, error) {
	return x.onField(ctx, field, "advance", buildMark(c.Build, c.Below), buildMark(c.Build, below)).Bool()
}

func (x fieldIndexes) Missed(ctx context.Context, c recordstore.Coverage) (ids []string, err error) {
	from, to, _ := strings.Cut(c.Missed, " ")
	for from != to {
		entries, err := x.store.client.XRangeN(ctx, x.store.prefix+keyEvents, from, to, missedPage).Result()
		if err != nil {
			return nil, err
		}
		if len(entries) < 2 || entries[0].ID != from {
			// The stream has been trimmed.
			return nil, recordstore.ErrNotCovered
		}
		for _, entry := range entries[1:] {
			var events []jobrecord.Event
			data, _ := entry.Values[streamField].(string)
			if err := codec.Decode(data, &events, recordstore.EventsLayout); err != nil {
				return nil, recordstore.ErrNotCovered
			}
			for _, event := range events {
				if event.Name == jobrecord.EventEnqueue {
					ids = append(ids, event.JobID)
				}
			}
			from = entry.ID
		}
	}
	return ids, nil
}

func (x fieldIndexes) ClearMissed(ctx context.Context, field string, c recordstore.Coverage) error {
	from, to, _ := strings.Cut(c.Missed, " ")
	return x.onField(ctx, field, "clear", from, to).Err()
}

func (x fieldIndexes) SetTerms(ctx context.Context, field string, postings []recordstore.Posting) error {
	for part := range slices.Chunk(postings, state.MaxArguments/4) {
		args := []any{"set"}
		for _, p := range part {
			hash := sha1.Sum(p.Envelope) //nolint:gosec // see the import
			args = append(args, fieldMember(p.Listed), int64(p.Term), hex.EncodeToString(hash[:]))
		}
		if err := x.onField(ctx, field, args...).Err(); err != nil {
			return err
		}
	}
	return nil
}

func (x fieldIndexes) Find(ctx context.Context, field string, term recordstore.Term, r recordstore.Range) ([]recordstore.Listed, error) {
	found, err := parseFieldMembers(x.onField(ctx, field, "find", r.From, r.Ascending, r.Limit, int64(term), int64(recordstore.TermUnknown)))
	if errors.Is(err, redis.Nil) {
		return nil, recordstore.ErrNotCovered
	}
	return r.First(found), err
}

func (x fieldIndexes) Sample(ctx context.Context, field string, limit int) ([]recordstore.Listed, error) {
	return parseFieldMembers(x.onField(ctx, field, "sample", mathrand.Float64(), limit-1))
}

func (x fieldIndexes) Unlist(ctx context.Context, field string, orphans []recordstore.Listed) error {
	members := slicex.Map(orphans, func(orphan recordstore.Listed) any { return fieldMember(orphan) })
	return x.store.client.ZRem(ctx, x.store.prefix+keyField+field, members...).Err()
}

// addFields updates the indexes of the writer's fields.
func (c *commit) addFields(fields []string, rows []row) {
	for i, field := range fields {
		var leaving, joining []any
		for _, r := range rows {
			if !r.Removed && r.Envelope == nil {
				continue
			}
			member := r.argument("MEMBERS", fieldMember(recordstore.Listed{Key: r.Key, Seq: r.number}))
			if r.Removed || r.Terms[i] == recordstore.TermAbsent {
				leaving = append(leaving, member)
			} else {
				joining = append(joining, int64(r.Terms[i]), member)
			}
		}
		c.run("FIELD", keyField+field, c.list(joining))
		c.add("ZREM", keyField+field, leaving...)
	}
}

func (s *store) FieldIndexes() recordstore.FieldIndexes { return fieldIndexes{store: s} }

func (*store) Database() recordstore.Database { return nil }
