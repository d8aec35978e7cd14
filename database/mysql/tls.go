package mysql

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/goconsumer/consumer/internal/sqldb"
)

// configureTLS applies the TLS options of the mysql client, and their spellings in JDBC,
// Prisma and Node's mysql2.
func configureTLS(config *mysql.Config, host string) error {
	params := sqldb.Params(config.Params)
	name, mode := params.Take("useSSL", "ssl", "sslaccept", "sslmode", "ssl_mode", "ssl-mode")
	settings := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	file, err := loadCertificates(settings, params)
	name = cmp.Or(name, file)
	if err != nil || name == "" {
		return err
	}
	if config.TLSConfig != "" && (mode != "" || config.TLSConfig != "true") {
		return fmt.Errorf("parameters tls and %s conflict: remove tls", name)
	}
	switch strings.ReplaceAll(strings.ToLower(mode), "-", "_") {
	case "disabled", "disable", "false":
		return nil
	case "preferred", "prefer":
		settings.InsecureSkipVerify = true
		config.AllowFallbackToPlaintext = true
	case "required", "require", "accept_invalid_certs", `{"rejectunauthorized":false}`:
		settings.InsecureSkipVerify = true
		if settings.RootCAs != nil {
			settings.VerifyConnection = verifyChain(settings.RootCAs)
		}
	case "verify_ca":
		// The system's authorities issue certificates to anybody, so with those only the host name identifies the server.
		if settings.RootCAs != nil {
			settings.InsecureSkipVerify = true
			settings.VerifyConnection = verifyChain(settings.RootCAs)
		}
	case "verify_identity", "verify_full", "strict", "true", `{"rejectunauthorized":true}`, "":
	default:
		return fmt.Errorf("parameter %s must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY", name)
	}
	config.TLS = settings
	return nil
}

// loadCertificates reads the files that params name. It returns one of those parameters, or "".
func loadCertificates(settings *tls.Config, params sqldb.Params) (string, error) {
	caName, ca := params.Take("sslca", "ssl_ca", "ssl-ca")
	certName, cert := params.Take("ssl_cert", "ssl-cert")
	_, key := params.Take("ssl_key", "ssl-key")
	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			return "", fmt.Errorf("parameter %s: %w", caName, err)
		}
		settings.RootCAs = x509.NewCertPool()
		if !settings.RootCAs.AppendCertsFromPEM(pem) {
			return "", fmt.Errorf("parameter %s: %s holds no PEM certificate", caName, ca)
		}
	}
	if cert != "" || key != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return "", fmt.Errorf("parameters ssl-cert and ssl-key: %w", err)
		}
		settings.Certificates = []tls.Certificate{pair}
	}
	return cmp.Or(caName, certName), nil
}

// verifyChain checks the issuer of the server's certificate, but not its host name.
func verifyChain(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}
