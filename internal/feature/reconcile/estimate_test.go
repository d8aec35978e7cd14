package reconcile

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

func TestEvidenceNeedsEveryPlaceOfAJobToBeSeen(t *testing.T) {
	none, one := new(int64(0)), new(int64(1))
	redis := core.QueueStats{Ready: none, Delayed: none, InFlight: none}
	rabbit := core.QueueStats{Ready: none, Delayed: none, InFlight: none, InFlightIsLocal: true}
	withDelayed := core.QueueStats{Ready: none, Delayed: one, InFlight: none}
	all, own := workers{seesAll: true, fetching: true}, workers{fetching: true}
	for name, c := range map[string]struct {
		stats       core.QueueStats
		workers     workers
		empty, idle bool
	}{
		"nothing anywhere":                       {redis, all, true, true},
		"a backlog":                              {core.QueueStats{Ready: one, Delayed: none, InFlight: none}, all, false, false},
		"a broker that cannot count":             {core.QueueStats{}, all, false, false},
		"a job in flight":                        {core.QueueStats{Ready: none, Delayed: none, InFlight: one}, all, true, false},
		"a job that only its host reports":       {rabbit, workers{seesAll: true, held: 1}, true, false},
		"delayed jobs and a worker":              {withDelayed, all, true, true},
		"delayed jobs that no worker would move": {withDelayed, workers{seesAll: true}, false, false},
		"no fleet, but the broker counts all":    {redis, own, true, true},
		"no fleet, and delayed jobs":             {withDelayed, own, true, false},
		"no fleet on RabbitMQ":                   {rabbit, own, true, false},
		"no fleet on Kafka":                      {core.QueueStats{Ready: none, Delayed: none, Lag: none}, own, true, true},
	} {
		empty := isEmpty(c.stats, c.workers)
		idle := empty && isIdle(c.stats, c.workers)
		if empty != c.empty || idle != c.idle {
			t.Errorf("%s: empty is %t and idle is %t", name, empty, idle)
		}
	}
}

func TestTheLatestStartStandsInForTheAgeOfTheCurrentQueue(t *testing.T) {
	var r Reconciler
	now := time.Now().Truncate(time.Second)
	r.starts.listener("")(&core.Event{Kind: eventkind.Started, Time: now, Wait: time.Minute})
	backlog := core.QueueStats{Ready: new(int64(1))}
	current := r.headDue(&config.Process{}, backlog, workers{fetching: true}, now)
	previous := r.headDue(&config.Process{}, backlog, workers{fetching: true, isPrevious: true}, now)
	if now.Sub(current) != time.Minute || !previous.IsZero() {
		t.Errorf("the oldest job was due at %s, and at a previous address at %s", current, previous)
	}
}
