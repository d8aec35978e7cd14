package workflow

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// readFields is the most fields in one call.
const readFields = 2000

var (
	listScript      = loadScript("list")
	describeScript  = loadScript("describe")
	readScript      = loadScript("read")
	withdrawnScript = loadScript("withdrawn")
)

func (s *scripts) header(ctx context.Context, id string) (*header, error) {
	replies, err := s.Run(ctx, describeScript, state.Call{Key: storeKey, Args: []string{id}})
	if len(replies) == 0 {
		return nil, err
	}
	return parseHeader(replies)
}

func (s *scripts) headers(ctx context.Context, q listing) (found []*header, counts totals, err error) {
	list, before := string(q.state), "+inf"
	switch {
	case q.stalled:
		list = "stalled"
	case q.awaiting:
		list = "awaiting"
	case q.active:
		list = "active"
	}
	if q.oldest {
		before = "oldest"
	} else if !q.before.IsZero() {
		before = "(" + strconv.FormatInt(q.before.UnixMicro(), 10)
	}
	replies, err := s.Run(ctx, listScript, state.Call{Key: storeKey, Args: []string{list, before, strconv.Itoa(q.limit)}})
	if err != nil {
		return nil, counts, err
	}
	counts = parseTotals(replies[:listCounts])
	runs := replies[listCounts:]
	if len(runs) == 0 {
		return nil, counts, nil
	}
	replies, err = s.Run(ctx, describeScript, state.Call{Key: storeKey, Keys: keysOfRuns(runs), Args: append([]string{""}, runs...)})
	for fields := range slices.Chunk(replies, headerWidth) {
		h, err := parseHeader(fields)
		if err != nil {
			return nil, counts, err
		}
		found = append(found, h)
	}
	return found, counts, err
}

// listCounts is how many numbers a reply of lua/list.lua starts with.
const listCounts = 7

func parseTotals(f []string) totals {
	all, succeeded, failed, cancelled := number(f[0]), number(f[1]), number(f[2]), number(f[3])
	stalled, awaiting, active := number(f[4]), number(f[5]), number(f[6])
	running := all - succeeded - failed - cancelled
	return totals{
		byState: map[State]int{Running: running, Succeeded: succeeded, Failed: failed, Cancelled: cancelled},
		stalled: stalled, awaiting: awaiting, parked: running - active,
	}
}

// readSome returns the values of at least the first of some fields. A missing one is empty.
func (s *scripts) readSome(ctx context.Context, run string, fields []string) ([]string, error) {
	return s.Run(ctx, readScript, state.Call{Key: storeKey + runKey(run), Args: fields[:min(len(fields), readFields)]})
}

func (s *scripts) indexes(ctx context.Context, run string, names []string) ([]int, error) {
	fields := make([]string, len(names))
	for i, name := range names {
		fields[i] = "n:" + name
	}
	indexes := make([]int, 0, len(names))
	for len(indexes) < len(fields) {
		values, err := s.readSome(ctx, run, fields[len(indexes):])
		if err != nil {
			return nil, err
		}
		for _, value := range values {
			indexes = append(indexes, number(value))
		}
	}
	return indexes, nil
}

func (s *scripts) steps(ctx context.Context, run string, indexes []int, wanted stepParts, visit func(storedStep) bool) error {
	letters := "sp" + flag(wanted.attempt, "o") + flag(wanted.result, "r") + flag(wanted.needs, "e") + flag(wanted.added, "c") + flag(wanted.fallback, "f") + flag(wanted.job, "j")
	// A reply can end within a step. values keeps that step's fields for the next reply.
	var values []string
	for len(indexes) > 0 {
		fields := fieldsOf(indexes[:min(len(indexes), readFields/len(letters))], letters)
		part, err := s.readSome(ctx, run, fields[len(values):])
		if err != nil {
			return err
		}
		values = append(values, part...)
		for len(values) >= len(letters) {
			if values[0] == "" {
				return errJustDeleted
			}
			if !visit(parseStep(ref{run, indexes[0]}, letters, values)) {
				return nil
			}
			values, indexes = values[len(letters):], indexes[1:]
		}
	}
	return nil
}

func fieldsOf(indexes []int, letters string) []string {
	fields := make([]string, 0, len(indexes)*len(letters))
	for _, index := range indexes {
		for i := range letters {
			fields = append(fields, letters[i:i+1]+strconv.Itoa(index))
		}
	}
	return fields
}

// parseStep reads the values of the fields that start with letters.
func parseStep(r ref, letters string, values []string) storedStep {
	field := func(letter byte) string {
		if i := strings.IndexByte(letters, letter); i >= 0 {
			return values[i]
		}
		return ""
	}
	p := parsePlan(field('p'))
	s := storedStep{
		index: r.index, parent: p.parent, complete: strings.HasPrefix(field('s'), "Sy"), needs: indexRanges(field('e')), added: indexRanges(field('c')),
		StepStatus: p.status(r, stateOf(field('s'))),
	}
	s.revision = revisionOf(field('s'))
	_, s.envelope, _ = strings.Cut(field('j'), " ")
	s.hasFallback = field('f') != ""
	s.Handled = strings.IndexByte(field('s'), 'h') == 1
	s.setAttempt(parseLast(p, field('o')))
	if s.State == StepSucceeded && field('r') != "" {
		s.Result = []byte(field('r'))
	}
	return s
}

func (s *scripts) countWithdrawn(ctx context.Context, process string, goneAfter time.Duration) (due, delayed int64, err error) {
	replies, err := s.Run(ctx, withdrawnScript, state.Call{Key: storeKey + ":withdrawn:" + process, Args: []string{micros(goneAfter)}})
	if err != nil {
		return 0, 0, err
	}
	return int64(number(replies[0])), int64(number(replies[1])), nil
}
