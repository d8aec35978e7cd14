package fleet

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// startAndKill leaves the heartbeat of a host behind.
func (s *site) startAndKill() {
	h, connection := s.start()
	connection.Down.Store(true)
	h.Stop()
}

func (s *site) healths() (all map[string]int) {
	all = map[string]int{}
	for _, h := range s.describe().Hosts {
		all[h.Health]++
	}
	return all
}

func TestQuickRestartAfterACrashIsNeverALostHost(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.startAndKill()
		s.start()
		for range 30 {
			s.equal("lost hosts", s.healths()[HealthLost], 0)
			sim.Advance(pollInterval)
		}
		s.equal("hosts", s.healths(), map[string]int{HealthOK: 1})
	})
}

func TestSuccessorClearsEveryHostOfACrashLoop(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		for range 3 {
			s.startAndKill()
		}
		sim.Advance(time.Minute)
		s.equal("hosts", s.healths(), map[string]int{HealthLost: 3})
		s.start()
		sim.Advance(2 * heartbeatInterval)
		s.equal("hosts", s.healths(), map[string]int{HealthOK: 1})
	})
}

func TestSuccessorClearsOneOfTwoHostsThatRanSideBySide(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		_, first := s.start()
		_, second := s.start()
		sim.Advance(time.Minute)
		first.Down.Store(true)
		second.Down.Store(true)
		sim.Advance(time.Minute)
		s.start()
		sim.Advance(time.Minute)
		s.equal("hosts", s.healths(), map[string]int{HealthOK: 1, HealthLost: 1})
	})
}

func TestSuccessorsThatStartTogetherClearOneHostEach(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		var crashed []*sim.Store
		for range 4 {
			_, connection := s.start()
			crashed = append(crashed, connection)
		}
		sim.Advance(time.Minute)
		for _, connection := range crashed {
			connection.Down.Store(true)
		}
		sim.Advance(time.Minute)

		for range 3 {
			connection := s.State.Connect()
			connection.Latency = 10 * time.Millisecond // all read the list before any changes it
			s.startOn(connection)
		}
		sim.Advance(time.Minute)
		s.equal("hosts", s.healths(), map[string]int{HealthOK: 3, HealthLost: 1})
	})
}

func TestPredecessorHasTheSameMachineAndProcesses(t *testing.T) {
	t.Parallel()
	start := time.Now()
	beat := func(machine string, silentFor time.Duration, names ...string) heartbeat {
		h := heartbeat{HostStatus: HostStatus{Name: machine, SeenAt: start.Add(-silentFor)}}
		for _, name := range names {
			h.Processes = append(h.Processes, HostProcess{Process: name})
		}
		return h
	}
	own := beat("a", 0, "mail").HostStatus
	for name, c := range map[string]struct {
		hosts []heartbeat
		want  int
	}{
		"another machine":      {[]heartbeat{beat("b", time.Second, "mail")}, -1},
		"other processes":      {[]heartbeat{beat("a", time.Second, "video")}, -1},
		"seen since the start": {[]heartbeat{beat("a", -time.Second, "mail")}, -1},
		"a process in common":  {[]heartbeat{beat("a", time.Second, "mail", "video")}, 0},
		"equal before similar": {[]heartbeat{beat("a", time.Minute, "mail"), beat("a", time.Second, "mail", "video")}, 0},
		"the latest":           {[]heartbeat{beat("a", time.Minute, "mail"), beat("a", time.Second, "mail")}, 1},
	} {
		if got := findPredecessor(c.hosts, own, start); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestForgetRemovesOnlyLostHosts(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.start()
		s.startAndKill()
		name := s.describe().Hosts[0].Name
		if _, err := sim.Part[*Feature](s.operator).Forget(s.ctx, name); !errors.Is(err, host.ErrInvalid) {
			t.Errorf("a live host is forgotten: %v", err)
		}
		sim.Advance(time.Minute)
		if _, err := sim.Part[*Feature](s.operator).Forget(s.ctx, name+"2"); !errors.Is(err, host.ErrInvalid) {
			t.Errorf("another host is forgotten: %v", err)
		}
		forgotten, err := sim.Part[*Feature](s.operator).Forget(s.ctx, name)
		testenv.Must(s.T, err)
		s.equal("forgotten hosts", len(forgotten), 1)
		s.equal("hosts", s.healths(), map[string]int{HealthOK: 1})
	})
}

// cutOff makes an outage of a minute, in whose middle it calls during.
func cutOff(during func(), connections ...*sim.Store) {
	for _, connection := range connections {
		connection.Down.Store(true)
	}
	sim.Advance(30 * time.Second)
	during()
	sim.Advance(30 * time.Second)
	for _, connection := range connections {
		connection.Down.Store(false)
	}
}

func TestHostThatStopsDuringAnOutageIsNeverLost(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		stopping, first := s.start()
		_, second := s.start()
		cutOff(func() { stopping.Stop() }, first, second)
		for range 60 {
			s.equal("lost hosts", s.healths()[HealthLost], 0)
			sim.Advance(pollInterval)
		}
		cutOff(func() {}, second)
		s.equal("hosts after another outage", s.healths(), map[string]int{HealthOK: 1})
		s.startAndKill()
		sim.Advance(time.Minute)
		s.equal("hosts after a crash", s.healths(), map[string]int{HealthOK: 1, HealthLost: 1})
	})
}

func TestRestartDuringAnOutageIsNoCrash(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		stopping, connection := s.start()
		cutOff(func() {
			stopping.Stop()
			s.startOn(connection)
		}, connection)
		sim.Advance(time.Minute)
		s.equal("hosts", s.healths(), map[string]int{HealthOK: 1})
		crashes, err := sim.Part[*Feature](s.operator).ReadCrashes(s.ctx)
		testenv.Must(t, err)
		s.equal("crashes", len(crashes), 0)
	})
}
