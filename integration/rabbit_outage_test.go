package integration

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func TestB05_AChannelThatTheBrokerClosesAloneIsOpenedAgain(t *testing.T) {
	t.Parallel()
	b := newRabbitOn(testrabbit.Start(t, testrabbit.V3).Vhost(t), "quorum")
	acknowledgeWithin := func(ms int) {
		b.server.Ctl(t, "eval", fmt.Sprintf("application:set_env(rabbit, consumer_timeout, %d), application:set_env(rabbit, channel_tick_interval, 500).", ms))
	}
	acknowledgeWithin(2000)
	l := newLabFor(t, b, strings.ReplaceAll(adminConfig, "REPLICAS", "1"))
	l.configure(strings.Replace(l.readConfig(), "handler_timeout: 2s", "handler_timeout: 30s", 1))
	published := l.push("play", "play.job", 0, 4, func(i int) string { return fmt.Sprintf(`{"ms":%d}`, []int{7000, 10, 10, 10}[i]) })
	p := l.start(binaries.worker, nil, "run", "--process=play")
	addr := p.adminAddr()
	eventually(t, 30*time.Second, "the broker has closed the channel", func() bool {
		return strings.Contains(p.stderr.String(), "PRECONDITION_FAILED")
	})
	acknowledgeWithin(1_800_000)
	awaitReadiness(t, addr, http.StatusOK, 5*time.Second)
	if n := b.consumers(t, "play"); n != 1 {
		t.Errorf("the queue has %d consumers", n)
	}
	eventually(t, 30*time.Second, "all succeeded", func() bool { return len(results(l.readLedger(), "SUCCESS")) == 4 })
	l.awaitEmpty("play", 20*time.Second)
	p.stop(10 * time.Second)
	conserve(t, published, l.holds("play"), l.readLedger)
	if h := l.holds("play"); h.waiting()+len(h.dead) > 0 {
		t.Errorf("left are %+v", h)
	}
}

func TestAQueueThatIsDeletedUnderAWorkerIsDeclaredAgain(t *testing.T) {
	t.Parallel()
	everyRabbit(t, func(t *testing.T, b *rabbit) {
		l := newPlayFor(t, b, "1")
		l.push("play", "play.job", 0, 1, func(int) string { return "{}" })
		p := l.start(binaries.worker, nil, "run", "--process=play")
		eventually(t, 20*time.Second, "the worker is at work", func() bool { return len(l.readLedger()) == 1 })
		conn, channel := b.dial(t)
		defer conn.Close()
		if _, err := channel.QueueDelete("play", false, false, false); err != nil {
			t.Fatal(err)
		}
		eventually(t, 10*time.Second, "the queue has its consumer again", func() bool { return b.consumers(t, "play") == 1 })
		l.push("play", "play.job", 1, 1, func(int) string { return "{}" })
		eventually(t, 10*time.Second, "the worker works again", func() bool { return len(l.readLedger()) == 2 })
		p.stop(10 * time.Second)
	})
}

func TestAGracefulStopGivesJobsBackToRabbitUncharged(t *testing.T) {
	t.Parallel()
	everyRabbit(t, func(t *testing.T, b *rabbit) {
		l := newPlayFor(t, b, "1")
		l.configure(strings.NewReplacer("shutdown_timeout: 5s", "shutdown_timeout: 300ms", "handler_timeout: 2s", "handler_timeout: 60s").Replace(l.readConfig()))
		published := l.push("play", "play.job", 0, 30, func(int) string { return `{"ms":30000}` })
		deploys := 3
		if b.kind == "classic" { // what came once runs alone, so that a second worker does not hold them all
			deploys = 1
		}
		for range deploys {
			p := l.start(binaries.worker, nil, "run", "--process=play")
			l.awaitProcessing(len(published), nil)
			p.stop(10 * time.Second)
			eventually(t, 10*time.Second, "all jobs are back", func() bool { return b.ready(t, "play") == len(published) })
		}
		for _, d := range b.read(t, "play") {
			if want := envelope(idOf(string(d.Body)), "play.job", `{"ms":30000}`); string(d.Body) != want {
				t.Errorf("a job came back as %s, want %s", d.Body, want)
			}
		}
		if dead := b.ready(t, "play.dead"); dead > 0 {
			t.Errorf("%d jobs are dead", dead)
		}
	})
}

// Five seconds are for the confirms under way, one is for goodbye.
func TestPublishEndsSoonAfterASignalThoughRabbitHasStalled(t *testing.T) {
	t.Parallel()
	b := newRabbit(t, testrabbit.V4, "quorum")
	l, proxy := newPlayFor(t, b, "1"), b.proxy(t)
	l.useURL(b, strings.Replace(b.url, b.address(), proxy.Addr(), 1))
	p := l.start(binaries.stock, nil, "publish", "--process=play", "--type=play.job", "--count=1000000")
	eventually(t, 20*time.Second, "ids are printed", func() bool { return p.stdout.String() != "" })
	proxy.Stall(testproxy.ToClient)
	p.signal(syscall.SIGTERM)
	if code := p.wait(8 * time.Second); code != 143 {
		t.Errorf("exit code %d, want 143: %s", code, p.stderr.tail())
	}
}
