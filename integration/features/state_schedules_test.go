package features

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
)

const everySecond = "schedules:\n  tick: {every: 1s, process: play, type: play.job, payload: {n: 1}}\n"

func TestNoTickIsLostWhenHostsAreKilled(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, _ := newStateLab(t, e2e.NewPrivateRedis(t))
	l.Append(everySecond)
	hosts, ticks := startHosts(l, 3), e2e.Sized(10, 60)
	first, err := time.Parse("sched_tick_20060102T150405Z", awaitRuns(l, 1)[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for i := range ticks {
		tick := first.Add(time.Duration(i) * time.Second)
		want = append(want, schedule.Schedule{Name: "tick"}.JobID(tick))
		time.Sleep(time.Until(tick) + time.Duration(i%8)*300*time.Microsecond) // aims the kill at the publish
		hosts[i%3].Kill()
		hosts[i%3] = startHosts(l, 1)[0]
	}
	e2e.Eventually(t, time.Minute, "every tick", func() bool {
		ran := e2e.Results(l.ReadLedger(), "SUCCESS")
		return !slices.ContainsFunc(want, func(id string) bool { return ran[id] == 0 })
	})
	ran := e2e.Results(l.ReadLedger(), "SUCCESS")
	t.Logf("%d kills, %d distinct ids, %d runs", ticks, len(ran), len(l.ReadLedger()))
	maps.DeleteFunc(ran, func(id string, _ int) bool { return id < want[0] || id > want[ticks-1] })
	e2e.SameIDs(t, "ticks", slices.Collect(maps.Keys(ran)), want)
}

func TestScheduleCommandsShowDroppedTicks(t *testing.T) {
	t.Parallel()
	l, store := newStateLab(t, e2e.NewPrivateRedis(t))
	l.Append("schedules:\n  tick: {every: 1h, process: play, type: play.job, missed: skip}\n")
	lastRun := time.Now().Truncate(time.Hour).Add(-5 * time.Hour)
	position := state.RedisKey("consumer:state", state.Key("schedule", "tick", fmt.Sprintf("||%d", time.Hour)))
	store.Client().Set(t.Context(), position, lastRun.UnixMilli(), 0)
	startHosts(l, 1)
	for _, command := range []string{"schedules show tick", "schedules ls"} {
		e2e.Eventually(t, time.Minute, command+" has the dropped ticks", func() bool {
			_, out, _ := l.Run(e2e.Stock, strings.Fields(command)...)
			return strings.Contains(out, " ticks, the last due at ") && strings.Contains(out, "no host was running")
		})
	}
}

func TestScheduleCommandsAndReload(t *testing.T) {
	t.Parallel()
	l, _ := newStateLab(t, e2e.NewPrivateRedis(t))
	hosts := startHosts(l, 1)
	e2e.Eventually(t, time.Minute, "the host", func() bool { return logged(hosts, "host.start") > 0 })
	l.Append(everySecond)
	_, id, _ := l.Run(e2e.Stock, "schedules", "run", "tick")
	if run := awaitRuns(l, 1)[0]; run.ID != strings.TrimSpace(id) || string(run.Payload) != `{"n":1}` {
		t.Errorf("printed %q, ran %+v", id, run)
	}
	hosts[0].Signal(syscall.SIGHUP)
	awaitRuns(l, 2)
	hosts[0].Stop(time.Minute)
	_, out, _ := l.Run(e2e.Stock, "schedules", "ls", "-o", "json")
	var listed []schedule.Status
	if err := json.Unmarshal([]byte(out), &listed); err != nil || listed[0].LastRun == nil || !listed[0].NextRun.After(*listed[0].LastRun) {
		t.Errorf("listed %s: %v", out, err)
	}
	if code, _, stderr := l.Run(e2e.Stock, "schedules", "run", "tock"); code != 2 || !strings.Contains(stderr, "has tick") {
		t.Errorf("unknown name: exit %d: %s", code, stderr)
	}
}
