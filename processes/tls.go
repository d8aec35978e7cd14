package processes

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"
)

// TLS holds an endpoint's trusted CAs and client certificate. It stores file contents instead
// of paths and is comparable, so a reload detects a renewed certificate. Key is a secret. The
// zero value uses the system CAs and no client certificate.
type TLS struct {
	CA         string // PEM: the only CAs that are trusted; "" = the system's
	Cert       string // PEM: the client certificate and its chain; "" = none
	Key        string // PEM: the key of Cert
	ServerName string // expected in the server's certificate; "" = the host of the URL
	Insecure   bool   // skip verification of the server's certificate
}

// Config returns the tls.Config for t, or nil for the zero TLS. Certificates must be valid at
// the given time. An error starts with the offending key, so callers can prefix it with "tls".
func (t TLS) Config(at time.Time) (*tls.Config, error) {
	if t == (TLS{}) {
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName, InsecureSkipVerify: t.Insecure}
	if t.CA != "" {
		pool, err := caPool(t.CA, at)
		if err != nil {
			return nil, err
		}
		config.RootCAs = pool
	}
	switch {
	case t.Cert == "" && t.Key == "":
		return config, nil
	case t.Key == "":
		return nil, errors.New("cert requires tls.key")
	case t.Cert == "":
		return nil, errors.New("key requires tls.cert")
	}
	pair, err := tls.X509KeyPair([]byte(t.Cert), []byte(t.Key))
	if err != nil {
		return nil, fmt.Errorf("cert and key are not a matching PEM key pair: %w", err)
	}
	if err := checkValidity("cert", pair.Leaf, at); err != nil {
		return nil, err
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// caPool returns the currently valid certificates in text, or an error if there are none.
func caPool(text string, at time.Time) (*x509.CertPool, error) {
	pool, usable := x509.NewCertPool(), false
	var invalid error
	for rest := []byte(text); ; {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("ca has a certificate that cannot be read: %w", err)
		}
		if err := checkValidity("ca", certificate, at); err != nil {
			invalid = err
			continue
		}
		pool.AddCert(certificate)
		usable = true
	}
	switch {
	case usable:
		return pool, nil
	case invalid != nil:
		return nil, invalid
	}
	return nil, errors.New("ca has no certificate: name a file with the CA's certificate in PEM")
}

// checkValidity rejects a certificate outside its validity period.
func checkValidity(key string, c *x509.Certificate, at time.Time) error {
	switch {
	case at.After(c.NotAfter):
		return fmt.Errorf("%s expired at %s: renew it", key, c.NotAfter.UTC().Format(time.RFC3339))
	case at.Before(c.NotBefore):
		return fmt.Errorf("%s is valid only from %s: check the clock or use another one", key, c.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}
