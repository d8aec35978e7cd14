package redis

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
)

func foreign(b *core.Binding) {
	b.Content, b.LowerQueues = core.ContentForeign, []string{"orders\x06\x163"}
}

func mixed(b *core.Binding) { b.Content = core.ContentMixed }

// decodedJob is the envelope of a job that was made from another program's message.
func decodedJob(id string) string {
	j := core.Undecoded(&core.Origin{Body: []byte(id), Route: queue}, id)
	j.CreatedAt = 1_700_000_000 // the clock would make two calls differ
	return string(j.Append(nil))
}

// sharedModes are the two ways to read the list orders, which other programs' workers read too.
var sharedModes = map[string]struct {
	content func(*core.Binding)
	ready   string
}{
	"with a decoder":          {content: foreign},
	"with a default job type": {content: mixed, ready: queue},
}

func TestNoEnvelopeEntersTheKeysOfOtherPrograms(t *testing.T) {
	t.Parallel()
	for name, mode := range sharedModes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			o := quick
			o.Keys = Keys{Ready: mode.ready, Delay: "schedule"}
			w.keys = newKeys(binding(mode.content), o.withDefaults())
			s, _ := w.open(o, mode.content)
			w.push("retried", "delayed", "released", "held", "unsettled")
			ds := w.receive(s, 5)
			if ds[0].Foreign != (mode.ready == "") {
				t.Errorf("Foreign is %t", ds[0].Foreign)
			}
			if _, err := s.Isolate(t.Context(), ds[3], []byte(decodedJob("held"))); err != nil {
				t.Fatal(err)
			}
			errs := w.settle(s,
				core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(decodedJob("retried"))},
				core.Settlement{D: ds[1], Verdict: core.VerdictRetry, Next: []byte(decodedJob("delayed")), Delay: 50 * time.Millisecond},
				core.Settlement{D: ds[2], Verdict: core.VerdictRelease})
			port, err := s.driver.OpenPublisher(t.Context(), binding(mode.content))
			if err != nil || slices.ContainsFunc(errs, func(err error) bool { return err != nil }) {
				t.Fatal(err, errs)
			}
			if errs := port.Publish(t.Context(), []core.Message{{Body: []byte(decodedJob("replayed"))}}); errs != nil {
				t.Fatal(errs)
			}
			if n := w.raw.Exists(t.Context(), "schedule").Val(); n != 0 {
				t.Error("a retry is in the other programs' delay set")
			}
			w.eventually("the retry is due", func() bool { return w.delayed() == 0 })
			w.close(s)

			if got := w.list(queue); !slices.Equal(got, []string{"unsettled", "released"}) {
				t.Errorf("the shared list has %q", got)
			}
			next, _ := w.open(o, mode.content)
			got := w.receive(next, 6)
			want := []string{decodedJob("delayed"), decodedJob("held"), decodedJob("replayed"), decodedJob("retried")}
			if own := slices.Sorted(slices.Values(bodies(got[:4]))); !slices.Equal(own, want) || got[0].Foreign {
				t.Errorf("the own list had %q, Foreign %t", own, got[0].Foreign)
			}
		})
	}
}

func TestADefaultJobTypeLeavesPublishedEnvelopesInTheConfiguredList(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	levels := func(b *core.Binding) { b.Priority = core.PriorityLevels }
	port, err := w.driver(Options{Keys: Keys{Ready: "php"}}).OpenPublisher(t.Context(), binding(mixed, levels))
	if err != nil {
		t.Fatal(err)
	}
	if errs := port.Publish(t.Context(), []core.Message{{Body: []byte(job("a"))}, {Body: []byte(job("b")), Priority: core.PriorityHigh}}); errs != nil {
		t.Fatal(errs)
	}
	w.wantKeys("php", "php:high")
}

func TestAddingAFormatKeepsTheOwnKeys(t *testing.T) {
	t.Parallel()
	for _, keys := range []Keys{{Ready: "celery"}, {Ready: queue}, {Ready: "celery", Delay: "later"}} {
		o := Options{Keys: keys}.withDefaults()
		before, after := newKeys(binding(mixed), o), newKeys(binding(foreign), o)
		if !slices.Equal(after.Lists, append(before.Lists, keys.Ready+"\x06\x163")) || before.Delay != after.Delay || before.IDSuffix != after.IDSuffix {
			t.Errorf("%+v: the keys %q become %q", keys, before.All(), after.All())
		}
	}
}

func TestAnIdleWorkerSeesTheLowerListsAndItsOwn(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(quick, foreign, func(b *core.Binding) { b.Priority = core.PriorityLevels })
	for list, isForeign := range map[string]bool{"orders": true, "orders\x06\x163": true, "dq:ready:{orders}": false, "dq:ready:{orders}:low": false} {
		push := time.AfterFunc(20*time.Millisecond, func() { w.raw.LPush(t.Context(), list, list) })
		defer push.Stop()
		d := w.receive(s, 1)[0]
		if string(d.Body) != list || d.Foreign != isForeign {
			t.Errorf("from %q: got %q, Foreign %t", list, d.Body, d.Foreign)
		}
		if errs := w.settle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: &core.Job{Type: "t"}}}); errs[0] != nil {
			t.Error(errs[0])
		}
	}
}

func TestScoresInSecondsAreNeverPromotedEarly(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]func(*core.Binding){"own set": func(*core.Binding) {}, "shared set": foreign} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			now := float64(w.serverNow().UnixMilli())
			w.raw.ZAdd(t.Context(), "later",
				z(now/1000-5, "due in seconds"), z(now/1000+0.6, "soon in seconds"), z(now/1000+86400, "tomorrow in seconds"),
				z(now-5000, "due in ms"), z(now+86400e3, "tomorrow in ms"))
			o := quick
			o.Keys.Delay = "later"
			s, _ := w.open(o, content)
			got := slices.Sorted(slices.Values(bodies(w.receive(s, 3))))
			if early := now + 600 - float64(w.serverNow().UnixMilli()); early > 0 {
				t.Errorf("a job came %v ms early", early)
			}
			left := w.raw.ZRange(t.Context(), "later", 0, -1).Val()
			if !slices.Equal(got, []string{"due in ms", "due in seconds", "soon in seconds"}) || !slices.Equal(left, []string{"tomorrow in seconds", "tomorrow in ms"}) {
				t.Errorf("received %q, left %q", got, left)
			}
			w.close(s)

			var dues []time.Duration
			err := w.driver(o).Drain(t.Context(), binding(content), 0, func(batch []transport.StoredJob) error {
				for _, stored := range batch {
					if !stored.Due.IsZero() {
						dues = append(dues, time.Until(stored.Due).Round(time.Hour))
					}
				}
				return nil
			})
			if err != nil || !slices.Equal(dues, []time.Duration{24 * time.Hour, 24 * time.Hour}) {
				t.Errorf("a move reads the delays %v: %v", dues, err)
			}
		})
	}
}

func TestASharedDelaySetKeepsTheJobsOfOtherQueues(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	const others = 250 // more than a page
	now := float64(w.serverNow().Unix())
	for i := range others {
		w.raw.ZAdd(t.Context(), "schedule", z(now-1000+float64(i), fmt.Sprintf(`{"jid":"j","queue":"default","args":[{"queue":"orders"},%d]}`, i)))
	}
	due, later := `{"jid":"j","queue":"mail:default","args":[{"queue":"other"}]}`, `{"queue":"not Sidekiq's","args":[]}`
	w.raw.ZAdd(t.Context(), "schedule", z(now-1, due), z(now+3600, later))
	o := quick
	o.Keys = Keys{Ready: "app:queue:mail:default", Delay: "schedule"}
	s, _ := w.open(o, foreign)
	d := w.receive(s, 1)[0]
	if string(d.Body) != due || !d.Foreign {
		t.Errorf("received %s, Foreign %t", d.Body, d.Foreign)
	}
	w.settleAll(s, core.VerdictDone, d)

	var drained []string
	err := w.driver(o).Drain(t.Context(), binding(foreign), 0, func(batch []transport.StoredJob) error {
		for _, stored := range batch {
			drained = append(drained, fmt.Sprintf("%s %t", stored.Body, stored.Foreign))
		}
		return nil
	})
	left := w.raw.ZCard(t.Context(), "schedule").Val()
	if err != nil || !slices.Equal(drained, []string{later + " true"}) || left != others {
		t.Errorf("drained %q and left %d: %v", drained, left, err)
	}
}

func TestPeekShowsTheNextMessagesAndLeavesThem(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.LPush(t.Context(), "dq:ready:{orders}", "own")
	w.raw.LPush(t.Context(), "orders", "first", "second")
	w.raw.LPush(t.Context(), "orders\x06\x163", "low", "beyond the limit")
	stored, err := w.driver(Options{}).Peek(t.Context(), binding(foreign), 4)
	var got []string
	for _, message := range stored {
		got = append(got, fmt.Sprintf("%s %t", message.Body, message.Foreign))
	}
	if want := []string{"own false", "first true", "second true", "low true"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	if left := w.list("orders"); len(left) != 2 {
		t.Errorf("the list has %q", left)
	}
	w.wantKeys("dq:ready:{orders}", "orders", "orders\x06\x163")
}

func TestDoctorFindsAListThatNeedsAFormat(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.LPush(t.Context(), queue, "task")
	for warns, b := range map[bool]core.Binding{true: binding(), false: binding(foreign)} {
		findings, err := w.driver(Options{}).Diagnose(t.Context(), b)
		if err != nil || slices.ContainsFunc(findings, func(f transport.Finding) bool { return f.Check == "format" }) != warns {
			t.Errorf("got %v, %v", findings, err)
		}
	}
}

func TestADecoderCannotUseSwoolefysKeys(t *testing.T) {
	t.Parallel()
	_, err := newFixture(t).driver(Options{KeyStyle: KeyStyleSwoolefy}).OpenPublisher(t.Context(), binding(foreign))
	if !setuperr.Is(err) {
		t.Errorf("got %v", err)
	}
}
