package kafka

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestURLsThatCannotBeReadAreToldWithoutTheirPassword(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "kafka:", "kafka://", "amqp://a", "kafka://a:0", "kafka://a:99999", "kafka://a,,b", "kafka://u:canary@a:x",
		"kafka://u:canary%@a", "kafka://u:canary@a/topic", "kafka://u:canary@a?sasl=gssapi", "kafka://u:canary@a?tls=canary", "kafka://a?sasl=plain",
	} {
		err := CheckURL(text)
		if err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v, want an error without the password", text, err)
		}
		if _, err := New(text, Options{}); !core.IsSetup(err) || strings.Contains(err.Error(), "canary") {
			t.Errorf("New(%s): %v, want a *core.SetupError without the password", text, err)
		}
	}
}
