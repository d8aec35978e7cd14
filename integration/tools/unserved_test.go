package tools

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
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
