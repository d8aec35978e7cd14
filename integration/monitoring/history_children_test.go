package monitoring

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestChildrenCountWithoutAStore(t *testing.T) {
	t.Parallel()
	l := newHistoryLab(t, e2e.NewRedis(testredis.Start(t)))
	l.Extend("isolation: os")
	l.Push("play", "play.job", 0, 20, payload(`{}`))
	host := l.Work()
	e2e.Eventually(t, limit, "the jobs are counted", func() bool { return get[history.Timeline](t, host, "/history").Total.Completed == 20 })
}
