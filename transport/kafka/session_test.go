package kafka

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
)

func TestASessionTimeoutThatTheBrokerRefusesForAGroupOfProtocolNextIsWarnedOf(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{
		"too short":       {SessionTimeout: 500 * time.Millisecond}, // of broker and heartbeats
		"not ours to set": {Declare: DeclarePassive},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.Protocol = ProtocolNext
			w := newWorld(t, 1, o)
			d, _ := openDriver(t, w.server, w.options)
			if err := d.setSession(t.Context(), w.binding(), w.topology()); err != nil {
				t.Fatal(err)
			}
			if !w.log.has("level=WARN", "kafka.session", groupSession, "kafka-configs.sh") {
				t.Errorf("no warning tells of it: %s", &w.log.text)
			}
		})
	}
}

func TestASessionTimeoutThatTheBrokerRefusesIsToldOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{SessionTimeout: 500 * time.Millisecond})
	d, _ := openDriver(t, w.server, w.options)
	_, err := d.OpenSource(t.Context(), w.binding(), &ear{})
	if !core.IsSetup(err) || strings.Count(err.Error(), "session_timeout") != 1 {
		t.Errorf("the error is %v, want one sentence on session_timeout", err)
	}
}

func TestASecondHolderOfAStaticIDSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{StaticID: "only", Protocol: ProtocolNext})
	w.open()
	second := *w
	second.log = &logs{}
	d, _ := openDriver(t, w.server, w.options)
	ctx, cancel := context.WithCancel(t.Context())
	over := make(chan struct{})
	go func() {
		defer close(over)
		if s, err := d.OpenSource(ctx, second.binding(), &ear{}); err == nil {
			second.close(s)
		}
	}()
	eventually(t, "it says so", func() bool { return second.log.has("level=WARN", "kafka.join", "static_id") })
	cancel()
	<-over
}

// TestWorkIsCommittedWhileARebalanceWaitsForAMemberThatHasVanished: else all that was done
// meanwhile would run again after another crash, and little more could be done.
func TestWorkIsCommittedWhileARebalanceWaitsForAMemberThatHasVanished(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{RebalanceTimeout: 20 * time.Second})
	s, _, _ := w.open()
	w.push(0, job("a"))
	held := w.receive(s, 1)
	_, _, proxy := w.open()
	crash(proxy)
	opened := make(chan core.Source, 1)
	d, _ := openDriver(t, w.server, w.options)
	go func() {
		third, err := d.OpenSource(t.Context(), w.binding(), &ear{})
		if err != nil {
			t.Error(err)
		}
		opened <- third
	}()
	since := time.Now()
	waits := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.jobs.asks {
			since = time.Now()
		}
		return time.Since(since) > 500*time.Millisecond
	}
	eventually(t, "a rebalance waits", waits)
	w.done(s, held...)
	if at, _ := w.committed(w.topic, 0); at.Base != 1 || !waits() {
		t.Errorf("offset %d is committed, want 1 before the rebalance is over", at.Base)
	}
	if third := <-opened; third != nil {
		w.close(third)
	}
}

func TestATopicThatKafkaDoesNotTakeIsNotTriedAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.server.AddTopic(t, w.topic+"_x", 1)
	for name, queue := range map[string]string{"another one is in the way": w.topic + ".x", "a path": ".."} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := w.binding()
			b.Queue = queue
			d, _ := openDriver(t, w.server, w.options)
			_, err := d.OpenSource(t.Context(), b, &ear{})
			_, published := d.OpenPublisher(t.Context(), b)
			for _, err := range []error{err, published} {
				if !core.IsSetup(err) || !strings.Contains(err.Error(), queue) || !strings.Contains(err.Error(), "choose another") {
					t.Errorf("the error is %v, want one that says to choose another queue", err)
				}
			}
		})
	}
}

func TestAPublisherSaysWhichTopicIsMissing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{Declare: DeclareNone})
	d, _ := openDriver(t, w.server, w.options)
	p, err := d.OpenPublisher(t.Context(), w.binding())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close(context.Background())
	errs := p.Publish(t.Context(), []core.Message{{Body: []byte(job("a"))}, {Body: []byte(job("b")), Delay: time.Millisecond}})
	if len(errs) != 2 || errs[0] != nil || errs[1] == nil || !strings.Contains(errs[1].Error(), "topic "+w.topology().Due()+" does not exist: create it") {
		t.Errorf("publish: %v, want that the due store does not exist", errs)
	}
}
