package kafka

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// world is one topic and one group, seen from outside the driver too.
type world struct {
	*testing.T
	server  *testkafka.Server
	topic   string
	options Options
	order   core.Ordering
	raw     *kgo.Client // partitions as the record says
	admin   *kadm.Client
	log     *logs
}

// newWorld makes a topic with so many partitions. Tests of crashes set a short session.
// Tests that use a world belong to the full tier.
func newWorld(t *testing.T, partitions int32, o Options) *world {
	t.Helper()
	testenv.Full(t)
	server := servers.Server(t)
	w := &world{T: t, server: server, topic: server.Topic(t, partitions), options: o, log: &logs{}}
	w.options.Group = "g"
	if o.SessionTimeout == 0 {
		w.options.SessionTimeout = 10 * time.Second
	}
	if o.RebalanceTimeout == 0 {
		w.options.RebalanceTimeout = 4 * time.Second
	}
	if o.DelayTiers == nil {
		w.options.DelayTiers = []time.Duration{time.Minute}
	}
	w.options.Group = w.topic[max(len(w.topic)-60, 0):]
	w.raw = server.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.admin = kadm.NewClient(w.raw)
	return w
}

func (w *world) topology() topology {
	w.Helper()
	top, err := (&Driver{options: w.options}).topologyOf(w.binding())
	if err != nil {
		w.Fatal(err)
	}
	return top
}

func (w *world) binding() core.Binding {
	return core.Binding{Process: "job", Queue: w.topic, Concurrency: 8, Ordering: w.order, Logger: slog.New(slog.NewTextHandler(w.log, nil))}
}

// open opens a source as one more process has it; it is closed with the test.
func (w *world) open() (*source, *ear, *testkafka.Proxy) {
	w.Helper()
	return w.openWith(&ear{})
}

func (w *world) openWith(n *ear) (*source, *ear, *testkafka.Proxy) {
	w.Helper()
	s, proxy := w.openSource(n)
	return s.(*source), n, proxy
}

func (w *world) openSource(n core.Notices) (core.Source, *testkafka.Proxy) {
	w.Helper()
	d, proxy := openDriver(w, w.server, w.options)
	s, err := d.OpenSource(w.Context(), w.binding(), n)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { w.close(s) })
	return s, proxy
}

func (w *world) close(s core.Source) {
	w.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_ = s.Close(ctx) // of a process that was crashed
}

// crash takes a process away from the brokers, for ever.
func crash(proxy *testkafka.Proxy) {
	proxy.Refuse(true)
	proxy.Cut()
}

// push produces records to a partition.
func (w *world) push(partition int32, bodies ...string) {
	w.Helper()
	records := make([]*kgo.Record, len(bodies))
	for i, body := range bodies {
		records[i] = &kgo.Record{Topic: w.topic, Partition: partition, Value: []byte(body)}
	}
	w.produce(records...)
}

func (w *world) produce(records ...*kgo.Record) {
	w.Helper()
	if err := w.raw.ProduceSync(w.Context(), records...).FirstErr(); err != nil {
		w.Fatal(err)
	}
}

// pushAnew is push of one body to a topic that was made again.
func (w *world) pushAnew(partition int32, body string) {
	w.Helper()
	w.produceAnew(&kgo.Record{Topic: w.topic, Partition: partition, Value: []byte(body)})
}

// produceAnew produces a record by a client that knows nothing of what its topic was before.
func (w *world) produceAnew(r *kgo.Record) {
	w.Helper()
	eventually(w, "the topic takes a job", func() bool {
		client := w.server.Client(w, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer client.Close()
		return client.ProduceSync(w.Context(), r).FirstErr() == nil
	})
}

// deleteTopic deletes a topic and waits until it is gone.
func (w *world) deleteTopic(name string) {
	w.Helper()
	if _, err := w.admin.DeleteTopic(w.Context(), name); err != nil {
		w.Fatal(err)
	}
	eventually(w, "topic "+name+" is gone", func() bool {
		existing, err := w.admin.ListTopics(w.Context(), name)
		return err == nil && !existing.Has(name)
	})
}

// job is an envelope with this id.
func job(id string) string {
	return fmt.Sprintf(`{"v":1,"jobId":%q,"jobType":"t","payload":{"n":9007199254740993},"meta":{},"attempt":1,"maxAttempts":5,"createdAt":1720764000}`, id)
}

func jobs(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = job(fmt.Sprintf("j%05d", i))
	}
	return out
}

// committed is what the group has committed of a partition.
func (w *world) committed(topic string, partition int32) (offsets.Progress, *offsets.Metadata) {
	w.Helper()
	var all kadm.OffsetResponses
	eventually(w, "the group coordinator answers", func() (ok bool) {
		var err error
		all, err = w.admin.FetchOffsets(w.Context(), w.topology().Group)
		return err == nil
	})
	commit, has := all.Lookup(topic, partition)
	if !has || commit.At < 0 {
		return offsets.Progress{Base: -1}, nil
	}
	meta, err := offsets.Decode(commit.Metadata, commit.At)
	if err != nil {
		w.Fatalf("the commit of %s/%d has the metadata %q", topic, partition, commit.Metadata)
	}
	return offsets.Progress{Base: commit.At, Runs: meta.Finished}, meta
}

// receive takes exactly n jobs, in as many calls as it needs.
func (w *world) receive(s core.Source, n int) []*core.Delivery {
	w.Helper()
	return drivertest.Receive(w, s, n, patience)
}

// receiveNothing makes sure that nothing comes for a while.
func (w *world) receiveNothing(s core.Source, within time.Duration) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), within)
	defer cancel()
	ds, err := s.Receive(ctx, 10)
	if err != nil {
		w.Fatalf("receive: %v", err)
	}
	if len(ds) > 0 {
		w.Fatalf("%d jobs came, the first is %s, want none", len(ds), ds[0].Ref)
	}
}

// settle settles a batch and returns an error for each item.
func (w *world) settle(s core.Source, batch ...core.Settlement) []error {
	w.Helper()
	return drivertest.Settle(s, batch...)
}

func (w *world) mustSettle(s core.Source, batch ...core.Settlement) {
	w.Helper()
	for i, err := range w.settle(s, batch...) {
		if err != nil {
			w.Fatalf("settle %s: %v", batch[i].D.Ref, err)
		}
	}
}

func (w *world) done(s core.Source, ds ...*core.Delivery) {
	w.Helper()
	drivertest.MustSettle(w, s, core.VerdictDone, ds...)
}

func finished(ds ...*core.Delivery) []core.Settlement {
	batch := make([]core.Settlement, len(ds))
	for i, d := range ds {
		batch[i] = core.Settlement{D: d, Verdict: core.VerdictDone}
	}
	return batch
}

// ear keeps what a source tells its engine. Lanes that go are drained at once, unless
// busy.
type ear struct {
	busy     bool
	risks    sync.Map // the latest []core.Risk by check
	mu       sync.Mutex
	status   core.Status
	revoking []core.Lane
	late     []time.Duration // how late each delayed job was said to be
	found    int             // jobs that were said to be found after a crash
}

func (e *ear) State(s core.Status) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.status = s
}

func (e *ear) Event(event *core.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch event.Kind {
	case core.EventDelayLate:
		e.late = append(e.late, event.Wait)
	case core.EventRisks:
		e.risks.Store(event.Cause, event.Risks)
	case core.EventRedelivered:
		e.found += event.N
	}
}

// lateness is what was told of delayed jobs.
func (e *ear) lateness() []time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.late
}

func (e *ear) Revoking(lanes []core.Lane, _ time.Time) <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.revoking = append(e.revoking, lanes...)
	if e.busy {
		return nil
	}
	drained := make(chan struct{})
	close(drained)
	return drained
}

func (e *ear) now() core.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.status
}

// given are the lanes that were announced to go.
func (e *ear) given() []core.Lane {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.revoking
}

// logs keeps what was logged.
type logs struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// has says whether one line has all the words.
func (l *logs) has(words ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		all := true
		for _, word := range words {
			all = all && strings.Contains(line, word)
		}
		if all {
			return true
		}
	}
	return false
}

// eventually polls until check says yes.
func eventually(t testing.TB, what string, check func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for !check() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %s: %s", patience, what)
		}
		<-time.After(5 * time.Millisecond)
	}
}
