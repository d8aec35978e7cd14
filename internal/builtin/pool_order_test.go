//go:build unix

package builtin_test

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func TestFreeWorkerGoesToTheHighestPrecedence(t *testing.T) {
	t.Parallel()
	pool := startPool(t, builtin.WorkerConfig{}, `while read -r job; do `+replyPID+`; done`)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	held := pool.TryReserve()
	served := make(chan int)
	for waiting, precedence := range []int{0, 1, 3, 2} {
		go func() {
			reservation := pool.WithPrecedence(precedence).(jobrun.Reserver).Reserve(ctx)
			served <- precedence
			if reservation != nil {
				reservation.Release()
			}
		}()
		waitFor(t, func() bool { return pool.Reservers() > waiting })
	}
	held.Release()
	for want := 3; want >= 0; want-- {
		if got := <-served; got != want || ctx.Err() != nil {
			t.Errorf("precedence %d is served in place of %d: %v", got, want, ctx.Err())
		}
	}
}

func TestWorkerIsKeptForAMomentAfterAJobWithPrecedence(t *testing.T) {
	t.Parallel()
	pool := startPool(t, builtin.WorkerConfig{}, `while read -r job; do `+replyPID+`; done`)
	urgent := pool.WithPrecedence(1)
	began := time.Now()
	_ = urgent.Handle(t.Context(), &core.Job{ID: "job_1", Type: "t"}) // The worker fails every job.
	pool.Reserve(t.Context()).Release()
	if waited := time.Since(began); waited < builtin.KeepTime {
		t.Errorf("another process has got the worker after %s", waited)
	}
}

func TestWorkersAreKeptForAMomentWhenAProcessWithPrecedenceStarts(t *testing.T) {
	t.Parallel()
	pool := startPool(t, builtin.WorkerConfig{}, `while read -r job; do `+replyPID+`; done`)
	began := time.Now()
	detach := pool.WithPrecedence(1).Attach(func(error) {})
	defer detach()
	pool.Reserve(t.Context()).Release()
	if waited := time.Since(began); waited < builtin.KeepTime {
		t.Errorf("another process has got the worker after %s", waited)
	}
}
