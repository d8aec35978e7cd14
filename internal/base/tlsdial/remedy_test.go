package tlsdial

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestWhatTheServerSaysOfUsHasTheRemedyThatHelps(t *testing.T) {
	t.Parallel()
	for number, want := range map[uint8]string{
		40:  "tls.cert", // handshake failure
		42:  "tls.cert", // bad certificate
		48:  "tls.cert", // unknown certificate authority
		116: "tls.cert", // certificate required
		70:  "TLS 1.2",  // protocol version
		112: "tls.server_name",
		80:  "", // internal error: it may pass
		90:  "", // user canceled
	} {
		err := fmt.Errorf("at certificate.example: %w", errors.New("remote error: "+tls.AlertError(number).Error())) // as crypto/tls has it
		if got := Remedy(err, "amqp://"); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%v: %q, want %q", err, got, want)
		}
	}
}
