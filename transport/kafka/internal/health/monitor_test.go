package health

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnErrorExpiresOnlyIfNoRecoveryWouldBeReported(t *testing.T) {
	for name, c := range map[string]struct {
		fail func(*Member)
		// gap is the longest time between two failures in an outage.
		gap     time.Duration
		expires bool
	}{
		"fetch":   {fail: func(m *Member) { m.PollError("jobs", io.EOF) }, gap: 4 * time.Second, expires: true},
		"produce": {fail: func(m *Member) { m.monitor.ReportProduce(io.EOF) }, gap: 12 * time.Second, expires: true},
		"session": {fail: func(m *Member) { m.PollError("", &kgo.ErrGroupSession{Err: io.EOF}) }, gap: time.Hour},
		"silence": {fail: (*Member).ReportSilence, gap: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				notices := &lastStatus{}
				monitor := NewMonitor(notices, "topic jobs")
				monitor.SetJoined(Jobs, true)
				monitor.SetJoined(Retries, true)
				member := monitor.NewMember(Jobs, "group", nil)
				isReadyAfterGap := func() bool {
					<-time.After(c.gap)
					monitor.Expire()
					return notices.status.Ready
				}
				for range 3 {
					c.fail(member)
					if isReadyAfterGap() {
						t.Fatal("the source is ready between two failures")
					}
				}
				if isReadyAfterGap() != c.expires {
					t.Errorf("after the last failure, the status is %+v", notices.status)
				}
			})
		})
	}
}
