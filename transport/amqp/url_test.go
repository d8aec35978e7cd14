package amqp

import (
	"net"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func TestInvalidURLErrorHidesThePassword(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"", "h", "http://h", "amqp://", "amqp://u:secret@", "amqp://u:secret@h:0", "amqp://u:secret@h:99999", "amqp://u:secret@h,,i", "amqp://u:sec%ret@h",
		"amqp://u:secret@h/%zz", "amqp://u:secret@h?heartbeat=no", "amqp://u:secret@h?heartbeat=-1", "amqp://u:secret@h?auth_mechanism=magic",
		"amqp://u:secret@h?auth_mechanism=external", "amqp://u:secret@h?verify=no",
		"amqp://u:secret@h?cacertfile=ca.pem", "amqps://u:secret@h?cacertfile=missing.pem", "amqps://u:secret@h?certfile=missing.pem", "amqp://h?secret=1",
	} {
		_, err := Open(url, Options{})
		if !setuperr.Is(err) {
			t.Errorf("%s: error %v, want a setup error", url, err)
			continue
		}
		if strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "sec%ret") {
			t.Errorf("%s: the error contains the password: %v", url, err)
		}
	}
}

func TestExistingClientConfigIsUsedForEveryConnection(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, longTiers)
	w.options.Config = &amqp091.Config{
		Vhost: w.vhost.Name, SASL: []amqp091.Authentication{&amqp091.PlainAuth{Username: "guest", Password: "guest"}},
		Dial: func(network, _ string) (net.Conn, error) {
			return amqp091.DefaultDial(waitTimeout)(network, w.proxy.Addr())
		},
	}
	d, err := Open("amqp://wrong:wrong@"+w.vhost.Server.Addr+"/wrong", w.options)
	testenv.Must(w.T, err)
	s, _ := w.openOn(d)
	before := w.proxy.Connections()
	w.proxy.Cut()
	eventually(t, "the consumer and the keep-alive dial again", func() bool { return w.proxy.Connections() >= before+2 })
	w.push(named("a"))
	w.done(s, w.receive(s, 1)...)
}
