package breaker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestOperatorPausesOneTenant(t *testing.T) {
	testenv.Full(t)
	simulate(t, drivertest.Republishing(), "circuit_breaker: {by: meta.tenantId}", func(t *testing.T, l *lab) {
		tenant := strings.Repeat("é", 200)
		first := l.start()
		l.change((*Breakers).Open, tenant, 0)
		l.publish("call", 30, "tenantId", tenant)
		l.publish("other", 30, "tenantId", tenant+"2")
		sim.Advance(time.Hour)
		first.Stop()
		l.start()
		sim.Advance(time.Hour)
		if paused, others := len(l.since(time.Time{}, "call")), len(l.since(time.Time{}, "other")); paused != 0 || others != 30 {
			t.Errorf("%d jobs of the paused tenant and %d others have run", paused, others)
		}
		listed := l.wantBreakers(shorten(tenant) + " open operator")[0]
		if listed.Detail != "a note" || !listed.Until.IsZero() || !listed.ProbeAt.IsZero() {
			t.Errorf("the breaker is %+v", listed)
		}
		l.change((*Breakers).Close, listed.Key, 0)
		l.wantBreakers(listed.Key + " recovering operator")
		l.wantDrained(longestDelay+time.Second, 0)
	})
}

func TestPauseEndsAfterItsTime(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.start()
		l.change((*Breakers).Open, "call", time.Minute)
		l.flow(58*time.Second, "call")
		if n := len(l.since(time.Time{}, "call")); n > 0 {
			t.Errorf("%d jobs have run", n)
		}
		l.wantDrained(30*time.Second, 0)
		l.wantBreakers()
	})
}

func TestOperatorLetsBadJobsDie(t *testing.T) {
	simulateByType(t, func(_ *testing.T, l *lab) {
		l.start()
		l.trip()
		l.change((*Breakers).Close, "call", time.Minute)
		l.wantBreakers("call closed operator")
		l.wantDrained(40*time.Second, 40)
		sim.Advance(time.Minute)
		l.trip()
	})
}

func TestWrongChangesAreRefused(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		edited := func(edit func(*config.Config)) *Breakers {
			return sim.Part[*Breakers](l.OpenForTest(sim.Program{Role: host.RoleClient, Edit: edit}))
		}
		whole := edited(func(cfg *config.Config) { cfg.Process("p").CircuitBreaker.By = "" })
		without := edited(func(cfg *config.Config) { cfg.Process("p").CircuitBreaker = config.CircuitBreaker{} })
		alone := edited(func(cfg *config.Config) { cfg.State = nil })
		for text, c := range map[string]struct {
			breakers *Breakers
			change   Change
			kind     error
		}{
			"name the key":          {sim.Part[*Breakers](l.client), Change{}, host.ErrInvalid},
			"between 0 and a year":  {sim.Part[*Breakers](l.client), Change{Key: new("k"), For: -time.Second}, host.ErrInvalid},
			"leave out the key":     {whole, Change{Key: new("k")}, host.ErrInvalid},
			"add circuit_breaker":   {without, Change{}, errors.ErrUnsupported},
			"memory of each host: ": {alone, Change{Key: new("k")}, errors.ErrUnsupported},
		} {
			c.change.Process = "p"
			if _, err := c.breakers.Open(t.Context(), c.change); !errors.Is(err, c.kind) || !strings.Contains(err.Error(), text) {
				t.Errorf("want %q, got %v", text, err)
			}
		}
		l.wantBreakers()
	})
}

func TestKeyThatMayMatchNoJobGetsAWarning(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		for _, c := range []struct{ by, key, want string }{
			{"type", "acme", `knows no type "acme"`},
			{"type", "mail.*", "not a pattern"},
			{"type", "mail.send", ""},
			{"meta.tenant", "sms", `"sms" is a job type`},
			{"meta.tenant", "acme", ""},
		} {
			breakers := sim.Part[*Breakers](l.OpenForTest(sim.Program{Role: host.RoleClient, Edit: func(cfg *config.Config) {
				cfg.Process("p").Types = []string{"mail.*", "sms"}
				cfg.Process("p").CircuitBreaker.By = c.by
			}}))
			status, err := breakers.Open(t.Context(), Change{Process: "p", Key: &c.key})
			testenv.Must(t, err)
			if status.State != Open || !strings.Contains(status.Warning, c.want) || (status.Warning == "") != (c.want == "") {
				t.Errorf("%+v: got %+v", c, status)
			}
		}
	})
}
