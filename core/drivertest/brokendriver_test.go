package drivertest

import (
	"context"

	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
)

// broken describes a deliberately faulty driver and the case that must detect it.
type broken struct {
	bug    string
	caught string // the name of the case
	shape  Shape  // default Republishing
	source func(s *brokenSource)
	port   func(p *brokenPort)
}

// brokenSource is a source of the memory broker with some methods replaced.
type brokenSource struct {
	core.Source
	core.Isolator
	m *Memory
	d *MemoryDriver
	p core.PublishPort

	receive func(ctx context.Context, limit int) ([]*core.Delivery, error)
	settle  func(batch []core.Settlement, done func(int, error))
	isolate func(ctx context.Context, d *core.Delivery, counted []byte) (*core.Delivery, error)
	close   func(ctx context.Context) error
}

func (s *brokenSource) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	return s.receive(ctx, limit)
}

func (s *brokenSource) Settle(batch []core.Settlement, done func(int, error)) { s.settle(batch, done) }

func (s *brokenSource) Isolate(ctx context.Context, d *core.Delivery, counted []byte) (*core.Delivery, error) {
	return s.isolate(ctx, d, counted)
}

func (s *brokenSource) Close(ctx context.Context) error { return s.close(ctx) }

// each intercepts every settlement. settle returns the item to apply and an optional function
// that rewrites its result.
func (s *brokenSource) each(settle func(item core.Settlement) (core.Settlement, func(error) error)) {
	s.settle = func(batch []core.Settlement, done func(int, error)) {
		for i, item := range batch {
			changed, answer := settle(item)
			s.Source.Settle([]core.Settlement{changed}, func(_ int, err error) {
				if answer != nil {
					err = answer(err)
				}
				done(i, err)
			})
		}
	}
}

// store publishes directly, bypassing injected faults.
func (s *brokenSource) store(body []byte, delay time.Duration) {
	s.p.Publish(context.Background(), []core.Message{{Body: body, Delay: delay}})
}

func (s *brokenSource) crashed() bool {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.d.crashed
}

type brokenPort struct {
	core.PublishPort
	publish func(ctx context.Context, msgs []core.Message) []error
}

func (p *brokenPort) Publish(ctx context.Context, msgs []core.Message) []error {
	return p.publish(ctx, msgs)
}

// sendsLate goes on with a call after its caller has left with an error from explain.
func sendsLate(explain func(error) error) func(*brokenPort) {
	return func(p *brokenPort) {
		p.publish = func(ctx context.Context, msgs []core.Message) []error {
			result := make(chan []error, 1)
			go func() { result <- p.PublishPort.Publish(context.WithoutCancel(ctx), msgs) }()
			select {
			case errs := <-result:
				return errs
			case <-ctx.Done():
				return slices.Repeat([]error{explain(ctx.Err())}, len(msgs))
			}
		}
	}
}

// brokenDriver wraps sources and publishers with a bug.
type brokenDriver struct {
	*MemoryDriver
	b broken
}

func (d *brokenDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	inner, err := d.MemoryDriver.OpenSource(ctx, b, n)
	if err != nil || d.b.source == nil {
		return inner, err
	}
	s := &brokenSource{
		Source: inner, Isolator: inner.(core.Isolator), m: d.m, d: d.MemoryDriver,
		p: &port{d: &MemoryDriver{m: d.m}, binding: b}, receive: inner.Receive, settle: inner.Settle, close: inner.Close,
	}
	s.isolate = s.Isolator.Isolate
	d.b.source(s)
	return s, nil
}

func (d *brokenDriver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	inner, err := d.MemoryDriver.OpenPublisher(ctx, b)
	if err != nil || d.b.port == nil {
		return inner, err
	}
	p := &brokenPort{PublishPort: inner, publish: inner.Publish}
	d.b.port(p)
	return p, nil
}

// received lets a bug inspect, change or drop every delivery.
func received(look func(s *brokenSource, d *core.Delivery) (keep bool)) func(*brokenSource) {
	return func(s *brokenSource) {
		s.receive = func(ctx context.Context, limit int) ([]*core.Delivery, error) {
			ds, err := s.Source.Receive(ctx, limit)
			return slices.DeleteFunc(ds, func(d *core.Delivery) bool { return !look(s, d) }), err
		}
	}
}

// settled lets a bug change every settlement.
func settled(change func(s *brokenSource, item core.Settlement) (core.Settlement, func(error) error)) func(*brokenSource) {
	return func(s *brokenSource) {
		s.each(func(item core.Settlement) (core.Settlement, func(error) error) { return change(s, item) })
	}
}

func succeedNow(s *brokenSource, d *core.Delivery) {
	s.Source.Settle([]core.Settlement{{D: d, Verdict: core.VerdictDone}}, func(int, error) {})
}

// twoStepPromotion removes each new message and stores it again later, like a non-atomic
// promotion of delayed jobs.
func twoStepPromotion(s *brokenSource) {
	promoted := map[string]bool{}
	var mu sync.Mutex
	received(func(s *brokenSource, d *core.Delivery) bool {
		mu.Lock()
		defer mu.Unlock()
		if promoted[string(d.Body)] {
			return true
		}
		promoted[string(d.Body)] = true
		succeedNow(s, d)
		time.AfterFunc(5*time.Millisecond, func() {
			if !s.crashed() {
				s.store(d.Body, 0)
			}
		})
		return false
	})(s)
}

// overPrefetch fetches all messages at once and returns them gradually.
func overPrefetch(s *brokenSource) {
	var hoard []*core.Delivery
	s.receive = func(ctx context.Context, limit int) ([]*core.Delivery, error) {
		if len(hoard) == 0 {
			ds, err := s.Source.Receive(ctx, 1000)
			if err != nil {
				return nil, err
			}
			hoard = ds
		}
		n := min(limit, len(hoard))
		out := hoard[:n]
		hoard = hoard[n:]
		return out, nil
	}
}
