package fleet

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerAsTheScriptsDo(t *testing.T) {
	t.Parallel()
	pauses := []time.Duration{time.Millisecond, heartbeatInterval, maxGap, lostAfter, 7*time.Minute + 499*time.Millisecond, 13 * time.Hour}
	teststate.Compare(t, 300, pauses, func(t *testing.T, opened *state.Store) teststate.Step {
		ctx, store := t.Context(), storeOn(opened)
		return func(r *rand.Rand) (string, any, error) {
			id := teststate.Pick(r, "a", "b", "c:d", "é")
			switch r.IntN(8) {
			case 0, 1:
				status := HostStatus{ID: id, Name: teststate.Pick(r, "x", "y"), PID: r.IntN(3), UptimeSeconds: r.Float64() * 100, Health: HealthOK}
				return "beat " + id, nil, store.writeHeartbeat(ctx, heartbeat{HostStatus: status})
			case 2:
				_, err := store.removeHeartbeat(ctx, id) // the scripts also count an expired heartbeat as removed
				return "leave " + id, nil, err
			case 3, 4:
				listed, err := store.readRoster(ctx)
				silence, _ := store.longestSilence(ctx)
				for _, h := range listed.hosts {
					if listed.at.Sub(h.SeenAt) > silence {
						t.Errorf("%s has been silent for longer than %s", h.ID, silence)
					}
				}
				return "roster", fmt.Sprint(listed.at, listed.gapFrom, listed.gapTo, listed.hosts), err
			case 5:
				s := randomSetting(r)
				return fmt.Sprint("set ", s), nil, store.writeSetting(ctx, s.name, s.process, s.value)
			case 6:
				revision, err := store.readRevision(ctx)
				return "revision", revision, err
			}
			known := []setting{randomSetting(r), randomSetting(r)}[:r.IntN(3)]
			in, restored, err := store.readInstructions(ctx, known)
			slices.SortFunc(in.settings, func(a, b setting) int { return cmp.Or(cmp.Compare(a.process, b.process), cmp.Compare(a.name, b.name)) })
			return fmt.Sprint("merge ", known), fmt.Sprint(in, restored), err
		}
	})
}

func randomSetting(r *rand.Rand) setting {
	age := teststate.Pick(r, -time.Minute, 0, time.Second, resetRetention, resetRetention+time.Microsecond)
	return setting{
		name: teststate.Pick(r, settingPaused, settingConcurrency), process: teststate.Pick(r, "p", "q", "r:s"),
		value: r.IntN(3), changedAt: time.Now().Add(-age),
	}
}
