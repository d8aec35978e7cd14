package broker

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tlsParameters are the TLS settings of RabbitMQ's URL syntax.
type tlsParameters struct {
	caFile, certFile, keyFile, serverName string
	skipVerify                            bool
}

func (a *Endpoint) readQuery(q url.Values) error {
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if err := a.setParameter(name, q[name][len(q[name])-1]); err != nil {
			return err
		}
	}
	switch {
	case a.external && !a.secure:
		return errors.New("has auth_mechanism=external, which needs amqps:// and a client certificate")
	case a.tls != tlsParameters{} && !a.secure:
		return errors.New("has TLS parameters, which need amqps://")
	}
	return nil
}

func (a *Endpoint) setParameter(name, value string) (err error) {
	number := func(unit string, low, high int) int {
		n, failed := strconv.Atoi(value)
		if failed != nil || n < low || n > high {
			err = fmt.Errorf("has a %s that is not a number of %s from %d to %d", name, unit, low, high)
		}
		return n
	}
	isSecond := func(first, second string) bool {
		if !strings.EqualFold(value, first) && !strings.EqualFold(value, second) {
			err = fmt.Errorf("has an unknown %s: write %s or %s", name, first, second)
		}
		return strings.EqualFold(value, second)
	}
	switch name {
	case "heartbeat": // 0 takes the server's interval
		a.heartbeat = time.Duration(number("seconds", 0, 3600)) * time.Second
	case "connection_timeout":
		a.timeoutPerHost = time.Duration(number("milliseconds", 1, 3600_000)) * time.Millisecond
	case "channel_max":
		a.channelMax = uint16(number("channels", 0, math.MaxUint16))
	case "frame_max":
		a.frameMax = number("bytes", 0, math.MaxInt32)
	case "auth_mechanism":
		a.external = isSecond("plain", "external")
	case "verify":
		a.tls.skipVerify = isSecond("verify_peer", "verify_none")
	case "cacertfile":
		a.tls.caFile = value
	case "certfile":
		a.tls.certFile = value
	case "keyfile":
		a.tls.keyFile = value
	case "server_name_indication":
		a.tls.serverName = value
	case "connection_attempts", "retry_delay", "socket_timeout", "blocked_connection_timeout", "locale":
		// pika's options are ignored, so that its URLs can be shared.
	default:
		// The error does not quote the name, which may be part of an unescaped password.
		return errors.New("has an unknown parameter: it takes heartbeat, connection_timeout, channel_max, frame_max, auth_mechanism, verify, cacertfile, certfile, keyfile and server_name_indication")
	}
	return err
}

// apply returns a copy of base with the URL's TLS parameters. base may be nil.
func (p tlsParameters) apply(base *tls.Config) (*tls.Config, error) {
	config := cmp.Or(base.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	config.ServerName = cmp.Or(p.serverName, config.ServerName)
	config.InsecureSkipVerify = config.InsecureSkipVerify || p.skipVerify
	if p.caFile != "" {
		pem, err := os.ReadFile(p.caFile)
		if err != nil {
			return nil, fmt.Errorf("has an unreadable cacertfile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, errors.New("has a cacertfile without a PEM certificate")
		}
	}
	if p.certFile != "" || p.keyFile != "" {
		pair, err := tls.LoadX509KeyPair(p.certFile, cmp.Or(p.keyFile, p.certFile))
		if err != nil {
			return nil, fmt.Errorf("has an unusable certfile or keyfile: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
