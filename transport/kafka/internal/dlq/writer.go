package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
)

// writer marks each batch of dead letters in one transaction with the replayed jobs. All
// writers of a topic share a transactional id: a new writer fences the others, resolves
// their open transaction and then reads their marks, so no dead letter is replayed twice.
//
// It connects on first use and is unusable after an error, since only a new writer can
// learn the outcome.
type writer struct {
	store *Store
	// initial is the state that the visit read when it began.
	initial              *snapshot
	client               *kgo.Client
	maxBatchBytesByTopic map[string]int32
	state                *snapshot
	lock                 *replayLock // nil unless acquireLock has taken it
	err                  error
}

const (
	// transactionTimeout is when the broker aborts the transaction of a crashed writer, which
	// blocks readers until then. Brokers check every 10s.
	transactionTimeout = 10 * time.Second
	// writeTimeout limits one transaction, including the wait for another writer.
	writeTimeout = 30 * time.Second
)

// mark atomically marks the entries that are still live, produces their jobs if there are
// any, and returns their number. It ignores cancellation, which would leave the outcome
// unknown.
func (w *writer) mark(ctx context.Context, entries []*deadletter.Entry, jobs []*kgo.Record) (n int, err error) {
	if len(entries) == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	if err := w.ready(ctx); err != nil {
		return 0, err
	}
	var records []*kgo.Record
	changed := map[int32][]int64{}
	for i, e := range entries {
		letter := e.Native.(*Letter)
		m := w.state.parts[letter.Record.Partition]
		if m == nil || m.has(letter.Record.Offset) { // another writer marked it, or the topic is gone
			continue
		}
		n++
		changed[letter.Record.Partition] = append(changed[letter.Record.Partition], m.set(letter.from, letter.Record.Offset+1, letter.Record.LeaderEpoch)...)
		if jobs != nil {
			records = append(records, jobs[i])
		}
	}
	if n == 0 {
		return 0, nil
	}
	for number, blocks := range changed {
		dropped := w.state.parts[number].advance(w.state.bounds.Start[number])
		records = append(records, w.state.records(w.store.DeadState(), number, slices.Compact(blocks), dropped)...)
	}
	w.err = w.commit(ctx, records)
	if w.err != nil {
		return 0, w.err
	}
	// The caller publishes the next jobs after this call, so the lock must still be held.
	if w.lock != nil && !w.lock.await(ctx) {
		w.err = w.store.errLocked()
	}
	return n, w.err
}

// ready opens the writer if necessary and returns its first error.
func (w *writer) ready(ctx context.Context) error {
	if w.err == nil && w.client == nil {
		w.err = w.open(ctx, false)
	}
	return w.err
}

// acquireLock takes the replay lock. It must precede the first write.
func (w *writer) acquireLock(ctx context.Context) error {
	if w.err != nil || w.client != nil {
		return w.err
	}
	w.err = w.open(ctx, true)
	if w.err == nil && w.state.marked() != w.initial.marked() {
		w.err = w.outdated()
	}
	return w.err
}

// open fences other writers and reads their marks. exclusive also takes the replay lock.
func (w *writer) open(ctx context.Context, exclusive bool) error {
	l := w.store
	err := l.UseAdmin(func(adm *cluster.Admin) error {
		info, err := l.Ensure(ctx, adm, false)
		w.maxBatchBytesByTopic = info.MaxBytes
		return err
	})
	if err != nil {
		return err
	}
	w.client, err = l.Client("dead-letters", append(producer.BatchOptions(nil),
		kgo.BrokerMaxWriteBytes(producer.MaxBatchBytes), kgo.ProducerBatchMaxBytes(producer.MaxBatchBytes), // see commit
		kgo.ProducerBatchCompression(kgo.ZstdCompression().WithLevel(1)), // the level that needs the least memory
		kgo.RecordDeliveryTimeout(writeTimeout),
		kgo.TransactionalID(l.Dead()),
		kgo.TransactionTimeout(transactionTimeout),
		kgo.RecordPartitioner(marksPartitioner{producer.Partitioner(), l.DeadState()}),
	)...)
	if err != nil {
		return err
	}
	adm := l.Cluster.AdminOf(w.client)
	if err := l.awaitUnlocked(ctx, adm); err != nil {
		return err
	}
	if exclusive {
		w.lock, err = l.lock(ctx)
		if err != nil {
			return err
		}
	}
	if _, _, err := w.client.ProducerID(ctx); err != nil {
		return w.explain(err)
	}
	w.state, err = l.readState(ctx, adm)
	if err == nil && w.state.bounds.TopicID != w.initial.bounds.TopicID {
		return w.outdated()
	}
	return err
}

func (w *writer) outdated() error {
	return fmt.Errorf("the dead letters in topic %s have changed, because another dlq command ran or the topic was recreated: try again", w.store.Dead())
}

// commit produces the records in one transaction. It flushes before a batch would exceed
// the topic's limit uncompressed, so that a large record is sent alone (see
// producer.Sender).
func (w *writer) commit(ctx context.Context, records []*kgo.Record) error {
	if err := w.client.BeginTransaction(); err != nil {
		return w.explain(err)
	}
	var mu sync.Mutex
	var failed error
	sent := map[string]int{} // bytes that may go into one batch, by topic
	for _, r := range records {
		size, limit := sizeOf(r), cmp.Or(w.maxBatchBytesByTopic[r.Topic], producer.DefaultBatchBytes)
		if n := sent[r.Topic]; n > 0 && n+size > int(limit) {
			if w.client.Flush(ctx) != nil {
				break // the final Flush returns the error
			}
			clear(sent)
		}
		sent[r.Topic] += size
		w.client.Produce(ctx, r, func(r *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			err = producer.Error(r, err)
			if err != nil && failed == nil {
				failed = err
			}
		})
	}
	err := w.client.Flush(ctx)
	if err == nil {
		err = failed
	}
	if err == nil {
		err = fault.At(fault.KafkaTakeAsked)
	}
	if err != nil {
		// If the abort fails, the broker aborts the transaction after transactionTimeout.
		_ = w.client.EndTransaction(ctx, kgo.TryAbort)
		return w.explain(err)
	}
	err = w.client.EndTransaction(ctx, kgo.TryCommit)
	if err == nil {
		err = fault.At(fault.KafkaTaken)
	}
	return w.explain(err)
}

// explain replaces the errors of a fenced producer with a clear message.
func (w *writer) explain(err error) error {
	dead := w.store.Dead()
	// Kafka 4.3 returns UNKNOWN_SERVER_ERROR for a commit while the producer is being fenced.
	if cluster.IsAny(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.InvalidTxnState, kerr.OperationNotAttempted, kerr.UnknownServerError) {
		return fmt.Errorf("another dlq command has taken over topic %s, or this one stalled for more than %s: wait for the other to finish and try again (%w)", dead, transactionTimeout, err)
	}
	if err == nil || errors.Is(err, core.ErrTooLarge) {
		return err
	}
	return cluster.WrapNeeding("WRITE", "mark dead letters of topic "+dead, err)
}

// marksPartitioner sends marks to statePartition and partitions jobs as usual.
type marksPartitioner struct {
	kgo.Partitioner
	state string
}

// ForTopic implements kgo.Partitioner.
func (p marksPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	if topic == p.state {
		return kgo.ManualPartitioner().ForTopic(topic)
	}
	return p.Partitioner.ForTopic(topic)
}

func (w *writer) close() {
	if w.lock != nil {
		w.lock.client.Close()
	}
	if w.client != nil {
		w.client.Close()
	}
}
