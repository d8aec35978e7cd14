package core

import (
	"cmp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// toleratedKeyless is how many jobs in a row may lack a key that an earlier one had. A queue may mix both kinds.
const toleratedKeyless = 1000

const partitionKeyPath = "meta.partitionKey"

// keyWatch finds the jobs that lack the key which a setting names, or that spell it ambiguously.
type keyWatch struct {
	by string
	// keyOf reports false for a job that needs no key.
	keyOf              func(*task) (key string, isNeeded bool)
	missing, ambiguous mistake
	// isStrict makes every job count. Otherwise the first key of a batch stands for the rest.
	isStrict bool

	// tolerated counts down with each job that has no key.
	tolerated int
}

func newKeyWatch(by, effect string, isStrict bool) *keyWatch {
	return &keyWatch{
		by: by, isStrict: isStrict,
		keyOf: func(t *task) (string, bool) { return t.job.KeyBy(by), true },
		missing: mistake{
			cause: "jobs have no " + by + ", so " + effect, needsOperator: isStrict,
			remedy: "publish them with that value unencrypted, or name another key in order_by, fair_by or by",
		},
		ambiguous: mistake{
			cause: by + " is a number with a fraction or exponent, and 7.0 is another key than 7", needsOperator: isStrict,
			remedy: "publish it as an integer or a string",
		},
	}
}

func newKeyWatches(s *settings) (watches []*keyWatch) {
	b := &s.Binding
	if b.FairBy != "" {
		watches = append(watches, newKeyWatch(b.FairBy, "fair_by has no effect", false))
	}
	for _, x := range s.Extensions {
		if x.Stage != nil && x.Stage.By != "" {
			watches = append(watches, newKeyWatch(x.Stage.By, "they all share one limit or breaker", false))
		}
	}
	if b.Ordering == OrderingKey {
		watches = append(watches, newOrderWatch(b))
	}
	return watches
}

func newOrderWatch(b *Binding) *keyWatch {
	// A queue may mix jobs with and without a key, unless the user has asked for a strict order.
	w := newKeyWatch(cmp.Or(b.OrderBy, partitionKeyPath), "they run in no order", b.RetryOrder == RetryStrict && !b.RetryOrderIsAssumed)
	w.keyOf = func(t *task) (string, bool) {
		// A broker with partitions orders by key without being asked.
		isAskedFor := t.keyed || w.isStrict
		return t.orderingKeyBy(b.OrderBy), isAskedFor
	}
	return w
}

func (w *keyWatch) see(options *optionWatch, tasks []*task) {
	var keyless *task
	for _, t := range tasks {
		key, isNeeded := w.keyOf(t)
		// The program cannot give a key to a notice of the host, such as consumer.cancelled.
		if key == "" && isNeeded && !strings.HasPrefix(t.job.Type, "consumer.") {
			keyless = t
			w.tolerated--
			continue
		}
		if w.isAmbiguous(t.job, key) {
			options.report("key.ambiguous", t, &w.ambiguous, "by", w.by)
		}
		if !w.isStrict {
			w.tolerated = toleratedKeyless
			return
		}
	}
	if keyless != nil && w.tolerated < 0 {
		options.report("key.missing", keyless, &w.missing, "by", w.by)
	}
}

// isAmbiguous reports whether a key is a JSON number that another producer may write differently. Such keys
// cannot be made equal, because waiting jobs keep their spelling.
func (w *keyWatch) isAmbiguous(job *Job, key string) bool {
	if !strings.ContainsAny(key, ".eE") {
		return false
	}
	end, isNumber := rawjson.ScanNumber([]byte(key), 0)
	if !isNumber || end < len(key) {
		return false
	}
	_, value := job.firstKeyOf(w.by + "|" + partitionKeyPath)
	return string(value) == key
}
