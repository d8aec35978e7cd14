package connlimit

import (
	"net"
	"net/http/httptest"
	"testing"
)

func TestConnectionsAreScarceFromFourFifths(t *testing.T) {
	for usage, want := range map[Usage]bool{{Allowed: 100, Used: 79}: false, {Allowed: 100, Used: 80}: true, {Allowed: 1, Used: 1}: true, {Used: 5}: false} {
		if usage.IsScarce() != want {
			t.Errorf("%s: want %t", usage, want)
		}
	}
}

func TestOnlyADriverWithAGaugeHasAMeter(t *testing.T) {
	meter := &struct{ Meter }{}
	if MeterOf(struct{ Gauge }{NewGauge(meter)}) != meter || MeterOf("other") != nil {
		t.Error("the meter is wrong")
	}
}

func TestSocketsCountsTheOpenOnesOfTheBusiestServer(t *testing.T) {
	var sockets Sockets
	dialer := net.Dialer{Control: sockets.Add}
	var all []net.Conn
	for _, n := range []int{3, 1} {
		server := httptest.NewServer(nil)
		t.Cleanup(server.Close)
		for range n {
			conn, err := dialer.DialContext(t.Context(), "tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, conn)
		}
	}
	for i, want := range []int{3, 2, 1, 1} {
		if got := sockets.Open(); got != want {
			t.Errorf("%d are open after %d were closed, want %d", got, i, want)
		}
		_ = all[i].Close()
	}
}
