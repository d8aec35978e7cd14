package cluster

import (
	"errors"
	"net/url"
	"strings"

	"github.com/goconsumer/consumer/transport/internal/hostlist"
)

// mechanism is a SASL mechanism that a URL can select.
type mechanism string

const (
	saslPlain    mechanism = "plain"
	saslSCRAM256 mechanism = "scram-sha-256"
	saslSCRAM512 mechanism = "scram-sha-512"
)

// Address is a parsed transport URL.
type Address struct {
	secure   bool
	hosts    []string // seed brokers as host:port
	sasl     mechanism
	user     string // empty without a login
	password string
}

// Seeds lists the brokers of the URL.
func (a Address) Seeds() string { return strings.Join(a.hosts, ",") }

const defaultPort = "9092"

var errURL = errors.New("cannot be read: write kafka:// or kafka+tls://user:password@host:port,host:port?sasl=scram-sha-512 and percent-encode special characters of the password")

// ParseURL parses a transport URL. Its errors leave out those of net/url, which may quote
// the password.
func ParseURL(text string) (Address, error) {
	var a Address
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok || (scheme != "kafka" && scheme != "kafka+tls" && scheme != "kafka+ssl") {
		return a, errURL
	}
	a.secure = scheme != "kafka"
	rest = strings.ReplaceAll(rest, ","+scheme+"://", ",") // some providers list one URL per broker
	hosts, u, ok := hostlist.Parse("kafka", rest, defaultPort)
	if !ok {
		return a, errURL
	}
	a.hosts = hosts
	if u.Path != "" && u.Path != "/" {
		return a, errors.New("must not have a path: the topic is the process's queue")
	}
	if u.User != nil {
		a.user = u.User.Username()
		a.password, _ = u.User.Password()
		a.sasl = saslPlain
	}
	return a, a.readQuery(u.Query())
}

func (a *Address) readQuery(q url.Values) error {
	for name, values := range q {
		if name != "sasl" {
			return errors.New("has an unknown parameter: it takes sasl (plain, scram-sha-256, scram-sha-512); certificates belong in the tls section")
		}
		switch m := mechanism(strings.ToLower(values[len(values)-1])); m {
		case saslPlain, saslSCRAM256, saslSCRAM512:
			a.sasl = m
		default:
			return errors.New("has an unknown sasl mechanism: write plain, scram-sha-256 or scram-sha-512")
		}
	}
	if a.sasl != "" && a.user == "" {
		return errors.New("sets sasl without a user: write user:password@ before the hosts")
	}
	return nil
}
