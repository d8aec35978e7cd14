package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestStatsAndDoctorNameAQueueThatNoProcessHas(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewPlay(t, b, "1")
		l.Edit("processes:\n", "processes:\n  off: {transport: "+b.Transport()+", queue: resting, enabled: false}\n")
		for _, queue := range []string{"play", "resting", "paly"} {
			l.Push(queue, "play.job", 0, 20, func(int) string { return "{}" })
		}
		for _, command := range []string{"stats", "doctor"} {
			_, stdout, stderr := l.Run(e2e.Worker, command)
			output := stdout + stderr
			if !strings.Contains(output, `20 jobs wait in queue "paly" of transport `+b.Transport()) || strings.Count(output, "which no process has") != 1 {
				t.Errorf("%s printed:\n%s", command, output)
			}
		}
	}, "Redis", "PostgreSQL")
}

func TestAWorkerOnAnotherBrokerDoesNotHideAQueueOfTheSameName(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewPlay(t, b, "1")
		l.Edit("transports:\n", "state: {transport: other}\ntransports:\n  other: {url: '"+testredis.Start(t).URL()+"'}\n")
		l.Edit("processes:\n", "processes:\n  namesake: {transport: other, queue: stranded}\n")
		l.Push("stranded", "play.job", 0, 20, func(int) string { return "{}" })
		l.Start(e2e.Worker, nil, "run", "--process=namesake")
		e2e.Eventually(t, time.Minute, "the host is listed", func() bool {
			_, stdout, _ := l.Run(e2e.Worker, "hosts")
			return strings.Contains(stdout, "namesake")
		})

		_, stdout, stderr := l.Run(e2e.Worker, "doctor")
		if !strings.Contains(stdout, `20 jobs wait in queue "stranded"`) {
			t.Errorf("doctor printed:\n%s%s", stdout, stderr)
		}
	}, "PostgreSQL")
}
