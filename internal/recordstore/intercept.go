package recordstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Intercept returns a backend that passes Modify, WriteFirstRuns, Read, Markers, Due and Check through around.
func Intercept(backend Backend, around func(ctx context.Context, call func() error) error) Backend {
	return intercepted{backend, around}
}

type intercepted struct {
	Backend
	around func(context.Context, func() error) error
}

func callThrough[T any](ctx context.Context, s intercepted, call func() (T, error)) (none T, err error) {
	var value T
	err = s.around(ctx, func() (err error) {
		value, err = call()
		return err
	})
	if err != nil {
		return none, err
	}
	return value, nil
}

func (s intercepted) Modify(ctx context.Context, ids []string, likelyNew bool, edit Editor) error {
	return s.around(ctx, func() error { return s.Backend.Modify(ctx, ids, likelyNew, edit) })
}

func (s intercepted) Read(ctx context.Context, id string) (jobrecord.Source, error) {
	return callThrough(ctx, s, func() (jobrecord.Source, error) { return s.Backend.Read(ctx, id) })
}

func (s intercepted) Markers(ctx context.Context, ids []string) ([]string, error) {
	return callThrough(ctx, s, func() ([]string, error) { return s.Backend.Markers(ctx, ids) })
}

func (s intercepted) Due(ctx context.Context, now time.Time, limit int) ([]string, error) {
	return callThrough(ctx, s, func() ([]string, error) { return s.Backend.Due(ctx, now, limit) })
}

func (s intercepted) Check(ctx context.Context) error {
	return s.around(ctx, func() error { return s.Backend.Check(ctx) })
}

func (s intercepted) Database() Database {
	database := s.Backend.Database()
	if database == nil {
		return nil
	}
	return interceptedDatabase{Database: database, backend: s}
}

type interceptedDatabase struct {
	Database
	backend intercepted
}

func (d interceptedDatabase) WriteFirstRuns(ctx context.Context, runs []FirstRun, now time.Time) ([]string, error) {
	return callThrough(ctx, d.backend, func() ([]string, error) { return d.Database.WriteFirstRuns(ctx, runs, now) })
}
