package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/keeper"
)

const (
	heartbeatInterval = 3 * time.Second
	lostAfter         = 10 * time.Second
	maxHosts          = 1000

	// A lost host is listed for lostRetention. While one of its processes has no other host, it stays for up to hostRetention.
	lostRetention = 15 * time.Minute
	hostRetention = 30 * 24 * time.Hour

	// reconnectTime is how long a host may need to report again after an outage.
	reconnectTime = 3 * time.Second

	settingPaused      = "paused"
	settingConcurrency = "concurrency"
	// settingAnnounced is written only to advance the revision. It belongs to no process.
	settingAnnounced = "announced"

	maxSettings = 1000
	// Hosts write back the settings that the store has lost, and the higher revision wins. So that
	// this cannot undo a reset, the reset is stored as the value 0 for resetRetention.
	resetRetention = 24 * time.Hour
)

// store keeps the heartbeats of hosts and the overrides for all of them. Times are on its clock.
type store interface {
	writeHeartbeat(ctx context.Context, beat heartbeat) error
	// removeHeartbeat returns true to only one of several hosts that remove the same heartbeat.
	removeHeartbeat(ctx context.Context, id string) (removed bool, _ error)
	readRoster(ctx context.Context) (roster, error)
	// longestSilence returns the age of the oldest heartbeat. Its cost does not grow with the hosts.
	longestSilence(ctx context.Context) (time.Duration, error)

	// readRevision returns a value that differs after each change of a setting.
	readRevision(ctx context.Context) (string, error)
	// readInstructions first restores the known settings that are newer than those in the store.
	readInstructions(ctx context.Context, known []setting) (_ instructions, restored int, _ error)
	writeSetting(ctx context.Context, name, process string, value int) error

	Responsive() error
	Renewal(interval time.Duration, renew func(context.Context) error) *keeper.Renewal
	TakeTurn(ctx context.Context, upkeep, owner string, length time.Duration) bool
}

// openStore is host.Stores.FleetStore. The store is nil after an error.
func (f *Feature) openStore() (_ store, shared bool, _ error) {
	opened, shared, err := f.Stores.FleetStore()
	if err != nil {
		return nil, false, err
	}
	return storeOn(opened), shared, nil
}

func storeOn(s *state.Store) store {
	if s.HasTables() {
		return tables{s}
	}
	return scripts{s}
}

func tooManySettings() error {
	return host.Errorf(host.ErrInvalid, "the store has %d overrides, which is the limit; one that is reset counts for another day", maxSettings)
}

// heartbeat is the stored form of a host.
type heartbeat struct {
	HostStatus
	ConfigParts map[string]string `json:"config_parts"`
	// Connections counts the open ones by transport, without those of child processes.
	Connections map[string]int `json:"connections,omitempty"`

	silence time.Duration // see roster.markLost
	// isAwaited is set if the host has been silent since an outage of the store, and is not lost yet.
	isAwaited bool
	// leftInOutage is set if it has been silent since such an outage, in which it could not have said that it stops.
	leftInOutage bool
}

// decodeHeartbeat rejects one that is unreadable or past its retention.
func decodeHeartbeat(body string, seen, now time.Time) (beat heartbeat, ok bool) {
	err := json.Unmarshal([]byte(body), &beat)
	if err != nil || now.Sub(seen) > hostRetention {
		return beat, false
	}
	uptime := time.Duration(beat.UptimeSeconds * float64(time.Second))
	beat.SeenAt = seen
	beat.StartedAt = seen.Add(-uptime).Round(time.Second)
	return beat, true
}

// roster is the list of hosts at one moment of the store's clock.
type roster struct {
	at             time.Time
	gapFrom, gapTo time.Time // the latest time in which the store may have been down
	hosts          []heartbeat
}

func (r roster) sortHosts() {
	smallsort.Stable(r.hosts, func(a, b heartbeat) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.PID, b.PID), cmp.Compare(a.ID, b.ID))
	})
}

// reconnecting reports whether hosts may be silent only because the store has just come back.
func (r roster) reconnecting() bool {
	if since := r.at.Sub(r.gapTo); since < 0 || since >= reconnectTime {
		return false
	}
	if len(r.hosts) == 0 { // the store may have lost or expired them
		return r.gapTo.Sub(r.gapFrom) > lostRetention-lostAfter
	}
	return slices.ContainsFunc(r.hosts, func(h heartbeat) bool {
		return h.Health == HealthLost && r.gapFrom.Sub(h.SeenAt) <= lostAfter
	})
}

// setting is one value of an override.
type setting struct {
	name, process string
	value         int
	changedAt     time.Time
}

// instructions are all settings, and the overrides that they amount to.
type instructions struct {
	revision  string
	settings  []setting
	overrides map[string]supervision.Override
	changedAt map[string]time.Time
}

// newInstructions ignores the settings that it does not know.
func newInstructions(revision string, settings []setting) instructions {
	in := instructions{revision: revision, overrides: map[string]supervision.Override{}, changedAt: map[string]time.Time{}}
	for _, s := range settings {
		override := in.overrides[s.process]
		switch {
		case s.value < 0 || s.value > MaxConcurrency:
			continue
		case s.name == settingPaused:
			override.Paused = s.value != 0
		case s.name == settingConcurrency:
			override.Concurrency = s.value
		default:
			continue
		}
		in.settings = append(in.settings, s)
		if override != (supervision.Override{}) {
			in.overrides[s.process] = override
		}
		if s.changedAt.After(in.changedAt[s.process]) {
			in.changedAt[s.process] = s.changedAt
		}
	}
	return in
}
