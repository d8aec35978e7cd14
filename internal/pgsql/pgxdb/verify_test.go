package pgxdb

import (
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

func TestVerifyCAChecksTheNameOfEachHostUnlessItHasACA(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	pair := ca.Issue("second.test", time.Now().Add(time.Hour))
	handshakes := func(query string) (errs []error) {
		url := "postgres://app@first.test,second.test/shop?sslmode=verify-ca" + query
		config, _, err := ParseURL(url)
		testenv.Must(t, err)
		testenv.Must(t, BeforeConnect(url, config, new(secret.Credentials))(t.Context(), config))
		for _, target := range targetsOf(config) {
			errs = append(errs, testcert.Handshake(t, target.TLSConfig, pair))
		}
		return errs
	}
	errs := handshakes("")
	if _, isWrongHost := errors.AsType[x509.HostnameError](errs[0]); !isWrongHost {
		t.Errorf("the first host: got %v, want an error about its name", errs[0])
	}
	// The name is checked before the issuer, which the system does not know.
	if _, isUnknown := errors.AsType[x509.UnknownAuthorityError](errs[1]); !isUnknown {
		t.Errorf("the second host: got %v, want an error about the issuer", errs[1])
	}
	if err := errors.Join(handshakes("&sslrootcert=" + ca.File)...); err != nil {
		t.Errorf("with the CA: %v", err)
	}
}
