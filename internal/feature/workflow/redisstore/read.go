package redisstore

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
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

func (s *store) Header(ctx context.Context, id string) (*model.Header, error) {
	replies, err := s.Run(ctx, describeScript, state.Call{Key: storeKey, Args: []string{id}})
	if len(replies) == 0 {
		return nil, err
	}
	return parseHeader(replies)
}

func (s *store) Headers(ctx context.Context, q model.Listing) (found []*model.Header, counts model.Totals, err error) {
	list, before := string(q.State), "+inf"
	switch {
	case q.Stalled:
		list = "stalled"
	case q.Awaiting:
		list = "awaiting"
	case q.Active:
		list = "active"
	}
	if q.Oldest {
		before = "oldest"
	} else if !q.Before.IsZero() {
		before = "(" + strconv.FormatInt(q.Before.UnixMicro(), 10)
	}
	replies, err := s.Run(ctx, listScript, state.Call{Key: storeKey, Args: []string{list, before, strconv.Itoa(q.Limit)}})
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

func parseTotals(f []string) model.Totals {
	all, succeeded, failed, cancelled := model.Number(f[0]), model.Number(f[1]), model.Number(f[2]), model.Number(f[3])
	stalled, awaiting, active := model.Number(f[4]), model.Number(f[5]), model.Number(f[6])
	running := all - succeeded - failed - cancelled
	return model.Totals{
		ByState: map[model.State]int{model.Running: running, model.Succeeded: succeeded, model.Failed: failed, model.Cancelled: cancelled},
		Stalled: stalled, Awaiting: awaiting, Parked: running - active,
	}
}

// readSome returns the values of at least the first of some fields. A missing one is empty.
func (s *store) readSome(ctx context.Context, run string, fields []string) ([]string, error) {
	return s.Run(ctx, readScript, state.Call{Key: storeKey + runKey(run), Args: fields[:min(len(fields), readFields)]})
}

func (s *store) Indexes(ctx context.Context, run string, names []string) ([]int, error) {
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
			indexes = append(indexes, model.Number(value))
		}
	}
	return indexes, nil
}

func (s *store) Steps(ctx context.Context, run string, indexes []int, wanted model.StepParts, visit func(model.StoredStep) bool) error {
	letters := "sp" + model.Flag(wanted.Attempt, "o") + model.Flag(wanted.Result, "r") + model.Flag(wanted.Needs, "e") + model.Flag(wanted.Added, "c") + model.Flag(wanted.Fallback, "f") + model.Flag(wanted.Job, "j")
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
				return model.ErrJustDeleted
			}
			if !visit(parseStep(model.Ref{Run: run, Index: indexes[0]}, letters, values)) {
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
func parseStep(r model.Ref, letters string, values []string) model.StoredStep {
	field := func(letter byte) string {
		if i := strings.IndexByte(letters, letter); i >= 0 {
			return values[i]
		}
		return ""
	}
	p := ParsePlan(field('p'))
	s := model.StoredStep{
		Index: r.Index, ParentIndex: p.Parent, Complete: strings.HasPrefix(field('s'), "Sy"), NeedIndexes: model.IndexRanges(field('e')), Added: model.IndexRanges(field('c')),
		StepStatus: p.Status(r, StateOf(field('s'))),
	}
	s.Revision = revisionOf(field('s'))
	_, s.Envelope, _ = strings.Cut(field('j'), " ")
	s.HasFallback = field('f') != ""
	s.Handled = strings.IndexByte(field('s'), 'h') == 1
	s.SetAttempt(parseLast(p, field('o')))
	if s.State == model.StepSucceeded && field('r') != "" {
		s.Result = []byte(field('r'))
	}
	return s
}

func (s *store) CountWithdrawn(ctx context.Context, process string, goneAfter time.Duration) (due, delayed int64, err error) {
	replies, err := s.Run(ctx, withdrawnScript, state.Call{Key: storeKey + ":withdrawn:" + process, Args: []string{model.Micros(goneAfter)}})
	if err != nil {
		return 0, 0, err
	}
	return int64(model.Number(replies[0])), int64(model.Number(replies[1])), nil
}
