package schedule

import (
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
)

// storedName is the name under which the store has the state of a schedule of the config. It includes the queue,
// because services that share a store may use the same names. No name of a schedule has a space.
type storedName string

func nameInQueue(name, queue string) storedName { return storedName(name + " " + queue) }

func storedNameOf(f *Feature, entry schedule.Schedule) storedName {
	process, err := f.Process(entry.Process)
	if err != nil { // Its ticks report that.
		return nameInQueue(entry.Name, entry.Process)
	}
	return nameInQueue(entry.Name, process.Queue)
}

// listedName is the name of a schedule in the failure lists.
func listedName(f *Feature, name string) string {
	entry, inConfig := configured(f, name)
	if !inConfig {
		return name
	}
	return string(storedNameOf(f, entry))
}

// namesInLists adds the bare name, which earlier releases use, and workers whose config lacks the schedule.
func namesInLists(f *Feature, name string) []string {
	return slices.Compact([]string{name, listedName(f, name)})
}

// positionKey includes the timing, so that a new timing has no missed ticks.
func (n storedName) positionKey(s schedule.Schedule) string {
	return state.Key("schedule", string(n), fmt.Sprintf("%s|%s|%d", s.Cron, s.Timezone, s.Every))
}

// publishID keeps tracking from taking the ticks of two services, which have the same job id, for one job.
func (n storedName) publishID() string { return "tick-" + state.Hash(string(n))[:8] }

// anyTimingKey holds the last time that a host ran the schedule with any timing.
func (n storedName) anyTimingKey() string {
	return state.Key("schedule", string(n), "") + heartbeatSuffix
}
