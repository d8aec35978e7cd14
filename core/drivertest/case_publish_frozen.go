package drivertest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
)

const (
	impatientCallers = 16
	callerDeadline   = 200 * time.Millisecond
	freezeTime       = 3 * time.Second
)

// answer is the result of one call of Publish.
type answer struct {
	id  string
	err error
}

// publishWhileFrozen has callers who try again after each timeout. Each call has its own id, so that its answer can be checked.
func publishWhileFrozen(k *kit) {
	freezer := k.h.(Freezer)
	d := k.open()
	p := k.port(d)
	var mu sync.Mutex
	var answers []answer
	call := func(id string, deadline time.Duration) error {
		ctx, cancel := context.WithTimeout(k.ctx, deadline)
		defer cancel()
		err := errors.Join(p.Publish(ctx, []core.Message{envelope(k.job(id, "kit.job"))})...)
		mu.Lock()
		defer mu.Unlock()
		answers = append(answers, answer{id: id, err: err})
		return err
	}
	if err := call("before", k.limits.Patience); err != nil {
		k.Fatalf("publish: %v", err)
	}

	freezer.Freeze(k, d)
	var callers sync.WaitGroup
	for caller := range impatientCallers {
		callers.Go(func() {
			for try := range int(freezeTime / callerDeadline) {
				next := time.After(callerDeadline)
				_ = call(fmt.Sprintf("caller-%d-try-%d", caller, try), callerDeadline)
				<-next
			}
		})
	}
	callers.Wait()
	freezer.Thaw(k, d)

	// A driver that has kept calls sends them before this one.
	k.await("publishing works again", k.limits.Patience, func() bool { return call(jobid.New(), k.limits.Patience) == nil })
	time.Sleep(time.Second)
	checkAnswers(k, answers)
}

func checkAnswers(k *kit, answers []answer) {
	copies := map[string]int{}
	for _, id := range k.h.Held(k, k.b).IDs() {
		copies[id]++
	}
	late := 0
	for _, a := range answers {
		switch {
		case a.err == nil && copies[a.id] == 0:
			k.Errorf("%s was reported as stored and is not there", a.id)
		case errors.Is(a.err, publisherr.ErrNotStored) && copies[a.id] > 0:
			k.Errorf("%s is there, although its error was: %v", a.id, a.err)
		case a.err != nil:
			late += copies[a.id]
		}
	}
	k.Logf("%d of %d calls were stored after their callers had left", late, len(answers))
	// Only the calls that were on a connection may arrive late. Some connections are idle when the broker freezes.
	if limit := 2 * impatientCallers; late > limit {
		k.Errorf("%d calls were stored after their callers had left, want at most %d", late, limit)
	}
}

func publishAfterLeaving(k *kit) {
	d := k.open()
	p := k.port(d)
	ctx, cancel := context.WithCancel(k.ctx)
	cancel()
	err := errors.Join(p.Publish(ctx, []core.Message{envelope(k.job("left", "kit.job"))})...)
	if !errors.Is(err, publisherr.ErrNotStored) || !errors.Is(err, context.Canceled) {
		k.Errorf("got %v, want an error that wraps core.ErrNotStored and context.Canceled", err)
	}
	k.publish(d, k.job("stays", "kit.job"))
	if held := k.h.Held(k, k.b).IDs(); len(held) != 1 {
		k.Errorf("the queue has %v", held)
	}
}
