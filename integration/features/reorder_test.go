package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

func TestEveryJobRunsAfterAnOrderOrAPriorityHasChangedOverABacklog(t *testing.T) {
	const (
		plain    = "ordering: none"
		ordered  = "ordering: key, order_by: payload.a"
		relaxed  = ordered + ", retry_order: relaxed"
		strict   = ordered + ", retry_order: strict"
		hold     = ordered + ", retry_order: hold"
		otherKey = "ordering: key, order_by: payload.b, retry_order: relaxed"
		fair     = "fair_by: payload.a"
		levels   = "priority: levels"
	)
	testenv.Full(t)
	t.Parallel()
	// Each setting leaves a backlog to the next. Under a strict order, a failed job blocks that backlog.
	tours := [][]string{
		{strict, relaxed, hold, relaxed, hold, strict, otherKey, strict, fair, hold, fair},
		{hold, plain, hold, levels, plain, fair + ", " + levels, fair, levels, strict, plain, fair + ", " + levels, relaxed, fair + ", " + levels, plain},
	}
	for i, tour := range tours {
		t.Run(fmt.Sprint("tour", i), func(t *testing.T) {
			t.Parallel()
			e2e.On(t, func(t *testing.T, b e2e.Broker) { changeSettings(t, b, tour) }, "Redis", "PostgreSQL")
		})
	}
}

func changeSettings(t *testing.T, b e2e.Broker, tour []string) {
	previous := "ordering: none"
	l := newLab(t, b, previous)
	l.Edit("base_delay: 100ms", "base_delay: 5m")
	var backlog []string
	for step, setting := range tour {
		t.Log("changing to", setting)
		keys := strings.ReplaceAll(setting, ", ", "\n    ")
		l.Edit(previous, keys)
		previous = keys
		l.OpenProducer(all.Transports())
		publish := func(name, results string, options ...consumer.PublishOption) string {
			id := fmt.Sprint(name, step)
			l.Publish(id, `{"a":"k","b":"other","do":[`+results+`]}`, options...)
			return id
		}
		worker := l.work()
		for _, id := range append(backlog, publish("new", `"SUCCESS"`)) {
			l.AwaitState(id, tracking.StateComplete)
		}
		backlog = nil
		switch {
		case strings.HasSuffix(setting, "strict"):
			backlog = append(backlog, publish("blocker", `"RETRY","SUCCESS"`))
			l.awaitBlocking(backlog[0], 1, jobrecord.ReasonBlocking)
		case strings.HasSuffix(setting, "hold"):
			l.awaitBlocking(publish("held", `"FAIL"`), 1, jobrecord.ReasonHeld)
		}
		worker.Stop(limit)
		for _, priority := range []core.Priority{core.PriorityHigh, core.PriorityNormal, core.PriorityLow} {
			var options []consumer.PublishOption
			if strings.HasSuffix(setting, "levels") {
				options = append(options, consumer.Priority(priority))
			}
			backlog = append(backlog, publish(priority.String(), `"SUCCESS"`, options...))
		}
	}
	l.AwaitCount("", tracking.StateFailed, 0)
}
