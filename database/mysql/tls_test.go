package mysql

import (
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

func TestVerifyCAChecksTheHostNameUnlessItHasACA(t *testing.T) {
	ca := testcert.NewCA(t)
	stranger := ca.Issue("stranger.test", time.Now().Add(time.Hour))
	handshake := func(query string) error {
		config, _, err := parseURL("mysql://app@db.test/shop?ssl-mode=VERIFY_CA" + query)
		testenv.Must(t, err)
		return testcert.Handshake(t, config.TLS, stranger)
	}
	err := handshake("")
	if _, isWrongHost := errors.AsType[x509.HostnameError](err); !isWrongHost {
		t.Errorf("without a CA: got %v, want an error about the host name", err)
	}
	if err := handshake("&ssl-ca=" + ca.File); err != nil {
		t.Errorf("with the CA: %v", err)
	}
}
