package redis

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
)

// replayEnv passes the server's URL to TestReplayProcess.
const replayEnv = "REDIS_TEST_REPLAY"

// replayAll replays every dead letter of the queue in batches of 20.
func replayAll(ctx context.Context, d *Driver, progress func(deadletter.Report)) (deadletter.Report, error) {
	b := binding()
	store, err := d.OpenDeadLetters(ctx, b)
	if err != nil {
		return deadletter.Report{}, err
	}
	port, err := d.OpenPublisher(ctx, b)
	if err != nil {
		return deadletter.Report{}, err
	}
	return deadops.Replay(ctx, store, port, deadletter.Filter{}, deadops.ReplayOptions{Batch: 20, Progress: progress})
}

// TestReplayProcess is the child process that the next test kills.
func TestReplayProcess(t *testing.T) {
	url := os.Getenv(replayEnv)
	if url == "" {
		return
	}
	d, err := Open(url, Options{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = replayAll(t.Context(), d, func(r deadletter.Report) {
		if r.Replayed >= 300 {
			fmt.Println("300 are published")
			io.Copy(io.Discard, os.Stdin) // wait here to be killed
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestReplayLosesNothing(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	const good, bad, unreadable = 490, 500, 10
	var records []any
	for i := range good + bad {
		kind := "good"
		if i%2 == 1 || i >= 2*good {
			kind = "bad"
		}
		records = append(records, fmt.Sprintf(`{"job":{"v":1,"jobId":"%s%03d","jobType":%q,"payload":{},"meta":{},"attempt":5,"maxAttempts":1,"createdAt":1},"error":"e","at":%d,"reason":"failed","queue":"orders","process":"job","transport":"redis"}`, kind, i, kind, i))
		if i%99 == 50 {
			records = append(records, fmt.Sprintf("garbage %d", i))
		}
	}
	w.raw.LPush(t.Context(), w.keys.Dead, records...)
	want := map[string]bool{}
	for _, r := range records {
		if e := deadletter.Read([]byte(r.(string))); e.Err == nil {
			want[e.ID] = true
		}
	}
	if len(want) != good+bad || len(records)-len(want) != unreadable {
		t.Fatalf("%d jobs, %d records", len(want), len(records))
	}
	// The move is atomic, so every job is in exactly one list.
	conserved := func() {
		t.Helper()
		copies := 0
		seen := map[string]bool{}
		for _, body := range w.list(w.keys.Ready) {
			j, err := core.Decode([]byte(body))
			if err != nil {
				t.Fatal(err)
			}
			seen[j.ID] = true
			copies++
		}
		for _, r := range w.list(w.keys.Dead) {
			if e := deadletter.Read([]byte(r)); e.Err == nil {
				seen[e.ID] = true
				copies++
			}
		}
		for id := range want {
			if !seen[id] {
				t.Fatalf("job %s is nowhere", id)
			}
		}
		if copies != len(want) {
			t.Fatalf("%d jobs are there twice", copies-len(want))
		}
	}

	// Killed at about 300.
	cmd := exec.Command(os.Args[0], "-test.run=^TestReplayProcess$")
	cmd.Env = append(os.Environ(), replayEnv+"="+w.server.URL())
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stdout); lines.Scan() && lines.Text() != "300 are published"; {
	}
	cmd.Process.Kill()
	cmd.Wait()
	stdin.Close()
	conserved()

	// Cut at about 600.
	p := w.proxied()
	cut := w.driver(Options{})
	report, err := replayAll(t.Context(), cut, func(r deadletter.Report) {
		if r.Replayed >= 300 {
			p.Refuse(true)
			p.Cut()
		}
	})
	if err == nil {
		t.Fatal("the replay ended without an error although it was cut off")
	}
	p.Refuse(false)
	conserved()

	// To the end.
	report, err = replayAll(t.Context(), cut, nil)
	if err != nil || report.Unreadable != unreadable {
		t.Fatalf("%+v, %v", report, err)
	}
	conserved()
	if left := w.list(w.keys.Dead); len(left) != unreadable || !strings.HasPrefix(left[0], "garbage") {
		t.Fatalf("%d entries are left", len(left))
	}

	// A replayed job starts at attempt 1 and records the replay if it fails again.
	var runs runCounter
	worker := w.work(quick, func(_ context.Context, j *core.Job) error {
		if j.Attempt != 1 {
			t.Errorf("job %s starts with attempt %d", j.ID, j.Attempt)
		}
		runs.note(j.ID)
		if j.Type == "bad" {
			return jobresult.Retry(errors.New("again"))
		}
		return nil
	})
	w.eventually("all have run", func() bool { return len(w.list(w.keys.Ready)) == 0 && len(w.processing()) == 0 })
	if err := worker.end(); err != nil {
		t.Fatal(err)
	}
	if runs.distinct() != good+bad {
		t.Fatalf("%d jobs ran", runs.distinct())
	}
	dead := map[string]int{}
	for _, r := range w.list(w.keys.Dead) {
		if e := deadletter.Read([]byte(r)); e.Err == nil {
			dead[e.ID] = e.Record.Job.Meta.Replayed()
		}
	}
	if len(dead) != bad {
		t.Fatalf("%d are dead again", len(dead))
	}
	for id, replayed := range dead {
		if replayed != 1 {
			t.Fatalf("%s: replayed %d", id, replayed)
		}
	}

	store, err := cut.OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	none, err := deadops.Replay(t.Context(), store, nil, deadletter.Filter{ID: "unknown"}, deadops.ReplayOptions{})
	if err != nil || none.Replayed != 0 {
		t.Fatalf("an unknown id: %+v, %v", none, err)
	}
}

func TestDeadLettersAreReadInPagesAndRemovedOneByOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var records []any
	for i := range 350 {
		records = append(records, fmt.Sprintf(`{"job":null,"raw":"","at":%d}`, i/2)) // identical pairs
	}
	w.raw.LPush(t.Context(), w.keys.Dead, records...)
	store, err := w.driver(Options{}).OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	if n, err := store.Count(t.Context()); n != 350 || err != nil {
		t.Fatalf("count %d, %v", n, err)
	}
	var seen []string
	if err := store.Visit(t.Context(), func(page deadletter.Page) error {
		var remove []*deadletter.Entry
		for _, e := range page.Entries() {
			if len(seen)%2 == 0 {
				remove = append(remove, e)
			}
			seen = append(seen, string(e.Stored))
		}
		// New entries do not disturb the paging.
		if err := w.raw.LPush(t.Context(), w.keys.Dead, "new").Err(); err != nil {
			return err
		}
		for part := range slices.Chunk(remove, 7) {
			if n, err := page.Remove(t.Context(), part); n != len(part) || err != nil {
				return fmt.Errorf("removed %d of %d: %w", n, len(part), err)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(seen, texts(records)) {
		t.Fatal("not every entry was seen once, oldest first")
	}
	left := slices.DeleteFunc(w.list(w.keys.Dead), func(r string) bool { return r == "new" })
	if len(left) != 175 {
		t.Fatalf("%d are left", len(left))
	}
	for i, r := range left {
		if r != fmt.Sprintf(`{"job":null,"raw":"","at":%d}`, i) {
			t.Fatalf("left %d: %s", i, r)
		}
	}
}

// Others replay, purge or drop the oldest entries at the same time.
func TestAPageOfDeadLettersStartsAtItsCursor(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	options := Options{KeyStyle: KeyStylePlain} // It has a second list.
	for i, key := range newKeys(binding(), options.withDefaults()).DeadLists() {
		for n := range 30 {
			w.raw.LPush(t.Context(), key, fmt.Sprint("entry ", n, " of list ", i))
		}
	}
	store, err := w.driver(options).OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	sourcetest.CheckDeadPages(t, store)
}

func TestReplayFindsShiftedEntriesAndSkipsRemovedOnes(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for i := range 60 {
		w.raw.LPush(t.Context(), w.keys.Dead, fmt.Sprintf(`{"job":{"jobId":"j%02d","jobType":"t%d"},"at":1}`, i, i%2))
	}
	d := w.driver(Options{})
	store, err := d.OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	port, err := d.OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	popped := false
	report, err := deadops.Replay(t.Context(), store, port, deadletter.Filter{Type: "t1"}, deadops.ReplayOptions{Batch: 2, Progress: func(deadletter.Report) {
		if !popped { // j00 and j02 are still there, j01 and j03 have moved
			popped = true
			w.raw.RPopCount(t.Context(), w.keys.Dead, 4)
		}
	}})
	if err != nil || report.Doubled != 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	// The second replay finds the entries that shifted past the first one's offset.
	again, err := deadops.Replay(t.Context(), store, port, deadletter.Filter{Type: "t1"}, deadops.ReplayOptions{})
	if err != nil || report.Replayed+again.Replayed != 29 || again.Replayed > 2 {
		t.Fatalf("%+v, then %+v, %v", report, again, err)
	}
	var ready []string
	for _, body := range w.list(w.keys.Ready) {
		j, err := core.Decode([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		ready = append(ready, j.ID)
	}
	if !slices.IsSorted(ready[:report.Replayed]) {
		t.Fatalf("ready out of order: %q", ready)
	}
	slices.Sort(ready)
	ready = slices.Compact(ready)
	if len(ready) != 29 || slices.Contains(ready, "j05") || !slices.Contains(ready, "j07") {
		t.Fatalf("ready: %q", ready)
	}
	if left := w.list(w.keys.Dead); len(left) != 27 || !slices.IsSorted(left) {
		t.Fatalf("dead: %q", left)
	}
}

func TestReplayToAnotherServerDuplicatesAtMostOneBatch(t *testing.T) {
	t.Parallel()
	w, there := newFixture(t), newFixture(t)
	for i := range 90 {
		w.raw.LPush(t.Context(), w.keys.Dead, fmt.Sprintf(`{"job":{"jobId":"j%02d","jobType":"t"},"at":1}`, i))
	}
	store, err := w.driver(Options{}).OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	port, err := there.driver(Options{}).OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	broken := &breakingPort{PublishPort: port, after: 3, then: w.server.Kill}
	report, err := deadops.Replay(t.Context(), store, broken, deadletter.Filter{}, deadops.ReplayOptions{Batch: 20})
	if err == nil || report.Replayed+report.Doubled != 36 || report.Doubled == 0 || report.Doubled > 20 {
		t.Fatalf("%+v, %v", report, err)
	}
	if n := len(there.list(there.keys.Ready)); n != 36 { // pages of 4 and 32
		t.Fatalf("%d are published", n)
	}
}

// breakingPort does something after its nth publish.
type breakingPort struct {
	core.PublishPort
	after int
	then  func()
}

func (p *breakingPort) Publish(ctx context.Context, msgs []core.Message) []error {
	errs := p.PublishPort.Publish(ctx, msgs)
	p.after--
	if p.after == 0 {
		p.then()
	}
	return errs
}

func TestDeadLettersOfOtherTransportsKeepTheCap(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	record := func(n int) []*core.DeadRecord {
		out := make([]*core.DeadRecord, n)
		for i := range out {
			out[i] = &core.DeadRecord{Raw: fmt.Append(nil, i), Reason: jobrun.ReasonMalformed, Queue: queue}
		}
		return out
	}
	open := func(onFull core.OnFull, dropped func(int, []string)) *deadLetters {
		l, err := w.driver(Options{}).deadLettersOf(binding(func(b *core.Binding) {
			b.DeadLetters = core.DeadLetterPolicy{MaxLen: 10, OnFull: onFull}
		}), dropped)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	errs := open(core.OnFullStop, nil).Store(t.Context(), record(12))
	if len(errs) != 12 || errs[9] != nil || !errors.Is(errs[10], core.ErrDeadLettersFull) {
		t.Fatalf("errors: %v", errs)
	}
	total := 0
	if errs := open(core.OnFullDropOldest, func(n int, ids []string) { total += n }).Store(t.Context(), record(25)); errs != nil {
		t.Fatal(errs)
	}
	if total != 25 || len(w.list(w.keys.Dead)) != 10 {
		t.Fatalf("%d dropped, %d kept", total, len(w.list(w.keys.Dead)))
	}
	w.raw.Del(t.Context(), w.keys.Dead)
	w.raw.Set(t.Context(), w.keys.Dead, "text", 0)
	if errs := open(core.OnFullStop, nil).Store(t.Context(), record(2)); len(errs) != 2 || !contains(errs[1].Error(), "WRONGTYPE") {
		t.Fatalf("errors: %v", errs)
	}
}

func TestPagesStaySmallWhenLargeDeadLettersFollowSmallOnes(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	records := append([]any{"a", "b", "c", "d"}, slices.Repeat([]any{strings.Repeat("x", 1<<20)}, 9)...)
	w.raw.LPush(t.Context(), w.keys.Dead, records...)
	store, err := w.driver(Options{}).OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	var sizes []int
	err = store.Visit(t.Context(), func(page deadletter.Page) error {
		sizes = append(sizes, len(page.Entries()))
		return nil
	})
	if err != nil || !slices.Equal(sizes, []int{4, 4, 3, 2}) {
		t.Errorf("pages of %v entries, %v", sizes, err)
	}
}
