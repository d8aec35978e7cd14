package tlsdial

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// Remedy says what helps two ends that do not trust each other, in a config's words;
// plain is the scheme without TLS. "" where err says something else.
func Remedy(err error, plain string) string {
	if err == nil {
		return ""
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "use the port where the server speaks TLS, or " + plain + " for one that does not"
	}
	if isAlert(err) {
		_, said, _ := strings.Cut(err.Error(), alertMark)
		return alertRemedy(said)
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return serverName
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "set tls.ca of the transport to the file of the CA that signed the server's certificate"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "give the server a certificate that is valid"
	}
	return ""
}

// alertRemedy is Remedy for what the other end said, in the words of crypto/tls. What
// may pass, such as an internal error, has none.
func alertRemedy(said string) string {
	for _, r := range [...]struct{ part, fix string }{
		{"unrecognized name", serverName},
		{"protocol version", "let the server speak TLS 1.2 or later"},
		{"certificate", clientCertificate},
		{"access denied", clientCertificate},
		// A TLS 1.2 server sends this alert if it requires a client certificate.
		{"handshake failure", clientCertificate},
	} {
		if strings.Contains(said, r.part) {
			return r.fix
		}
	}
	return ""
}

const (
	serverName        = "set tls.server_name of the transport to a name that the server's certificate has"
	clientCertificate = "set tls.cert and tls.key of the transport to a client certificate that the server accepts"
)
