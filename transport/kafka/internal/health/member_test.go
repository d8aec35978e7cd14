package health

import (
	"errors"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

type lastStatus struct {
	core.Notices
	status core.Status
}

func (l *lastStatus) State(s core.Status) { l.status = s }

func TestAFailedHandshakeDoesNotHideALaterOutage(t *testing.T) {
	notices := &lastStatus{}
	monitor := NewMonitor(notices, "topic jobs")
	monitor.SetJoined(Jobs, true)
	monitor.SetJoined(Retries, true)
	member, broker := monitor.NewMember(Jobs, "group", nil), kgo.BrokerMetadata{}
	wantReady := func(want bool) {
		t.Helper()
		if notices.status.Ready != want {
			t.Fatalf("got %+v", notices.status)
		}
	}

	closedByProxy, working := &net.TCPConn{}, &net.TCPConn{}
	member.OnBrokerConnect(broker, 0, closedByProxy, errors.New("EOF"))
	member.OnBrokerDisconnect(broker, closedByProxy)
	wantReady(false)
	member.OnBrokerConnect(broker, 0, working, nil)
	member.OnBrokerConnect(broker, 0, nil, errors.New("another broker is down"))
	wantReady(true)
	member.OnBrokerDisconnect(broker, working)
	member.OnBrokerConnect(broker, 0, nil, errors.New("connection refused"))
	wantReady(false)
}
