package incidents

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func (s *site) silence(id string, length time.Duration) {
	s.t.Helper()
	_, err := webhook.Silence(s.ctx, s.operator.ForWebhook(), id, length)
	testenv.Must(s.t, err)
}

func (s *site) firstIncident() status.Incident {
	return webhook.Annotate(s.ctx, s.operator.Stores, status.Check(s.ctx, s.operator.ForStatus(), nil)).Incidents[0]
}

func TestSilenceOutlastsTheSenderAndEndsOnTime(t *testing.T) {
	onEmptySite(t, func(s *site) {
		began := time.Now()
		end := switchOn(&s.brokers["other"].full)
		s.silence(crowded.id, 3*time.Minute)
		sim.Advance(time.Minute)
		s.stopHosts()
		s.start("other")
		sim.Advance(110 * time.Second)
		s.expectChat()
		shown := s.firstIncident()
		if shown.Severity != status.Critical || shown.Since.Sub(began).Abs() > 10*time.Second || shown.SilencedUntil.Sub(began).Round(time.Second) != 3*time.Minute {
			s.t.Errorf("the incident began at %s, and is %+v", began, shown)
		}
		sim.Advance(30 * time.Second)
		s.silence(crowded.id, time.Hour)
		end()
		sim.Advance(90 * time.Second)
		s.expectPosts("opened critical, ended critical")

		end = switchOn(&s.brokers["other"].full)
		sim.Advance(time.Minute)
		end()
		sim.Advance(90 * time.Second)
		s.expectPosts("opened critical, ended critical")
	})
}

func TestSilenceHoldsBackAReminderUntilItIsLifted(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		s.hosts[1].Stop()
		switchOn(&s.brokers["other"].full)
		s.awaitProblem(crowded)
		s.silence(crowded.id, 24*time.Hour)
		sim.Advance(62 * time.Minute)
		s.expectPosts("opened critical")
		s.silence(crowded.id, 0)
		sim.Advance(15 * time.Second)
		s.expectPosts("opened critical, reminder critical")
	})
}

func TestSilenceEndsWhenTheIncidentGetsWorse(t *testing.T) {
	onShop(t, "", func(s *site, r *result) {
		r.set(core.Fail(errors.New("card declined")))
		s.publish("shop", "shop.pay", 1)
		sim.Advance(time.Minute)
		s.silence("jobs_dead:shop:shop.pay", time.Hour)
		s.publish("shop", "shop.pay", 2)
		sim.Advance(time.Minute)
		s.expectPosts("opened warning")
		s.publish("shop", "shop.pay", 50)
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning, worse critical")
		if shown := s.firstIncident(); !shown.SilencedUntil.IsZero() {
			t.Errorf("the incident is still silenced: %+v", shown)
		}
	})
}

func (s *site) pause(process string) {
	s.t.Helper()
	_, err := s.operator.Fleet.Pause(s.ctx, process)
	testenv.Must(s.t, err)
}

func TestPlannedSilenceCoversOnlyItsSubjectAndEndsOnTime(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		for _, typo := range []string{"pause:shop", "paused:sho", "shop"} {
			if _, err := webhook.Silence(s.ctx, s.operator.ForWebhook(), typo, time.Hour); !errors.Is(err, host.ErrInvalid) {
				s.t.Errorf("%s: got %v", typo, err)
			}
		}
		s.silence("paused:shop", time.Hour)
		s.silence("broker_full", 5*time.Minute)
		sim.Advance(time.Minute)
		s.pause("shop")
		switchOn(&s.brokers["other"].full)
		sim.Advance(230 * time.Second)
		s.expectChat()
		sim.Advance(30 * time.Second)
		s.expectChat("open broker_full:other")
		s.pause("other")
		sim.Advance(2 * time.Minute)
		s.expectChat("open broker_full:other", "open paused:shop")
	})
}

func TestPlannedOutageOfTheStateStoreIsNotPostedAfterwards(t *testing.T) {
	onEmptySite(t, func(s *site) {
		s.silence("store_down", 3*time.Minute)
		sim.Advance(20 * time.Second)
		s.failStore(errRefused)
		sim.Advance(2 * time.Minute)
		s.expectOnly(incident{id: "store_down:state", shared: true})
		s.failStore(nil)
		sim.Advance(5 * time.Minute)
		s.expectChat()
	})
}

func TestIncidentThatRelease060HasStoredIsContinued(t *testing.T) {
	onEmptySite(t, func(s *site) {
		const stored = `{"id":"broker_full:other","kind":"broker_full","severity":"critical","subject":"other","processes":["other"],
			"message":"m","remedy":"r","page":"#/dead-letters","command":"consumer doctor","incident":"broker_full:other","opened_at":%q,
			"announced":true,"members":["broker_full:other"],"described_at":%[1]q,"problems":["broker_full:other"]}`
		store, _, err := s.operator.Stores.FleetStore()
		testenv.Must(s.t, err)
		sum := sha256.Sum256([]byte(hookURL))
		topic := state.Topic{Kind: "notify", Name: hex.EncodeToString(sum[:12])}
		entry := json.RawMessage(fmt.Sprintf(stored, time.Now().Format(time.RFC3339)))
		testenv.Must(s.t, store.WriteReport(s.ctx, topic, crowded.id, time.Hour, entry))
		end := switchOn(&s.brokers["other"].full)
		sim.Advance(2 * time.Minute)
		s.expectChat()
		end()
		sim.Advance(90 * time.Second)
		s.expectChat("ended broker_full:other")
	})
}
