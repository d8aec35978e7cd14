package amqp

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestAFaultyURLIsASetupErrorThatKeepsThePassword(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"", "h", "http://h", "amqp://", "amqp://u:secret@", "amqp://u:secret@h:0", "amqp://u:secret@h:99999", "amqp://u:secret@h,,i", "amqp://u:sec%ret@h",
		"amqp://u:secret@h/%zz", "amqp://u:secret@h?heartbeat=no", "amqp://u:secret@h?heartbeat=0", "amqp://u:secret@h?auth_mechanism=magic",
		"amqp://u:secret@h?auth_mechanism=external", "amqp://u:secret@h?verify=no",
	} {
		_, err := New(url, Options{})
		if !core.IsSetup(err) {
			t.Errorf("%s: error %v, want a setup error", url, err)
			continue
		}
		if strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "sec%ret") {
			t.Errorf("%s: the error tells the password: %v", url, err)
		}
	}
}
