package amqp

import "sync"

// openSources are the sources of one driver that are open. It is safe for concurrent
// use; the zero value is ready.
type openSources struct {
	mu  sync.Mutex
	all map[*source]struct{}
}

func (o *openSources) add(s *source) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all == nil {
		o.all = map[*source]struct{}{}
	}
	o.all[s] = struct{}{}
}

func (o *openSources) remove(s *source) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.all, s)
}

// holdings is how many jobs of a queue are here unsettled, with the engine or fetched
// ahead for it, since the broker counts neither as ready; and how many are held until
// they are due. any is false when the queue has no source here.
func (o *openSources) holdings(queue string) (inFlight, delayed int64, any bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for s := range o.all {
		if s.binding.Queue != queue {
			continue
		}
		any = true
		s.mu.Lock()
		inFlight += int64(len(s.given) + len(s.ready))
		s.mu.Unlock()
		delayed += int64(s.delays.Len())
	}
	return inFlight, delayed, any
}
