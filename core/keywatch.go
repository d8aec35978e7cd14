package core

import (
	"cmp"
	"time"
)

const (
	// keyWarningInterval is the time between two warnings about one setting.
	keyWarningInterval = 10 * time.Minute
	// toleratedKeyless is how many jobs in a row may lack a key that an earlier one had. A queue may mix both kinds.
	toleratedKeyless = 1000
)

// keyWatch warns while the jobs of a process lack the key that one of its settings names. Such a setting
// would do nothing in silence. The fetcher's goroutine owns it.
type keyWatch struct {
	by, effect string
	lacksKey   func(*task) bool

	// tolerated counts down with each job that has no key.
	tolerated int
	warnedAt  time.Time
}

func newKeyWatches(s *settings) (watches []*keyWatch) {
	watch := func(by, effect string) {
		if by != "" {
			watches = append(watches, &keyWatch{by: by, effect: effect, lacksKey: func(t *task) bool { return t.job.KeyBy(by) == "" }})
		}
	}
	b := &s.Binding
	watch(b.FairBy, "fair_by has no effect")
	for _, x := range s.Extensions {
		if x.Stage != nil {
			watch(x.Stage.By, "they all share one limit or breaker")
		}
	}
	if b.Ordering != OrderingKey {
		return watches
	}
	return append(watches, &keyWatch{by: cmp.Or(b.OrderBy, "meta.partitionKey"), effect: "they run in no order", lacksKey: func(t *task) bool {
		// A broker with partitions orders by key without being asked.
		isAskedFor := t.keyed || b.RetryOrder == RetryStrict
		return isAskedFor && t.orderingKeyBy(b.OrderBy) == ""
	}})
}

// see takes a fetched batch, and reads it only up to its first key.
func (w *keyWatch) see(s *settings, tasks []*task) {
	for _, t := range tasks {
		if !w.lacksKey(t) {
			w.tolerated = toleratedKeyless
			return
		}
	}
	w.tolerated -= len(tasks)
	if len(tasks) == 0 || w.tolerated >= 0 || time.Since(w.warnedAt) < keyWarningInterval {
		return
	}
	w.warnedAt = time.Now()
	s.Logger.Warn("key.missing", "process", s.Binding.Process, "by", w.by, "jobType", tasks[0].job.Type,
		"detail", "the jobs have no "+w.by+", so "+w.effect+": publish them with it, or name another key in order_by, fair_by or by")
}
