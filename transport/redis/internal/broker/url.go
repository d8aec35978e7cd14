package broker

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/base/secret"
)

// Mode is the kind of Redis deployment.
type Mode uint8

const (
	Standalone Mode = iota
	Sentinel
	Cluster
)

// Endpoint is a parsed Redis URL.
type Endpoint struct {
	Mode Mode
	// Options apply to each connection to a data node.
	Options goredis.Options
	Hosts   []string // host:port of the server, the sentinels or the seed nodes
	Master  string   // Sentinel's name for the master

	SentinelUsername, SentinelPassword string

	// These are nil unless Follow was called. Only the logins of latest are used.
	credentials *secret.Credentials
	latest      *secret.Source[*Endpoint]
	rotation    *secret.Rotation

	// replaceable has the connections that rotation closes.
	replaceable secret.Sockets

	sockets connlimit.Sockets
}

// String describes the endpoint without credentials.
func (e *Endpoint) String() string {
	text := strings.Join(e.Hosts, ",")
	switch e.Mode {
	case Sentinel:
		text = e.Master + " of the sentinels " + text
	case Cluster:
		text = "the cluster of " + text
	}
	return text
}

var errEncoding = errors.New("is not a valid URL; special characters in the password must be percent-encoded (@ is %40, / is %2F, # is %23)")

// ParseURL parses a transport URL. An error completes a sentence that starts with the
// URL's name, and never contains the password.
func ParseURL(text string) (*Endpoint, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	scheme = strings.Replace(scheme, "valkey", "redis", 1)
	if scheme == "unix" || scheme == "redis+unix" {
		return parseSocket(rest)
	}
	base, kind, _ := strings.Cut(scheme, "+")
	e, port, example := &Endpoint{}, "6379", "redis://127.0.0.1:6379/0"
	switch kind {
	case "":
	case "sentinel":
		e.Mode = Sentinel
		port = "26379"
		example = "redis+sentinel://h1:26379,h2:26379/0?master=mymaster"
	case "cluster":
		e.Mode = Cluster
		example = "redis+cluster://h1:6379,h2:6379"
	default:
		base = ""
	}
	if base != "redis" && base != "rediss" {
		return nil, errors.New("has an unknown scheme: write redis:// or rediss://, with +sentinel or +cluster before the colon where it is one")
	}
	// net/url cannot parse a list of hosts. A password that contains one of these
	// characters without percent-encoding is rejected below.
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	at := strings.LastIndexByte(rest[:end], '@') + 1
	if e.Mode != Standalone && strings.Count(rest[:at], "@") > 1 {
		return nil, errors.New("must have user and password once, before the first host; special characters in the password must be percent-encoded (@ is %40)")
	}
	for host := range strings.SplitSeq(rest[at:end], ",") {
		address, err := parseHost(host, port, example)
		if err != nil {
			return nil, err
		}
		e.Hosts = append(e.Hosts, address)
	}
	if len(e.Hosts) > 1 && e.Mode == Standalone {
		return nil, errors.New("has several hosts, as only redis+sentinel:// and redis+cluster:// do")
	}
	u, err := url.Parse(base + "://" + rest[:at] + e.Hosts[0] + rest[end:])
	if err != nil || u.Fragment != "" {
		return nil, errEncoding
	}
	return e, e.parseOptions(u)
}

// parseSocket parses the part of a URL after unix://.
func parseSocket(rest string) (*Endpoint, error) {
	u, err := url.Parse("unix://" + rest)
	if err != nil || u.Fragment != "" {
		return nil, errEncoding
	}
	if u.Host != "" || len(u.Path) < 2 {
		return nil, errors.New("must have the absolute path of a socket, for example unix:///run/redis.sock?db=0")
	}
	e := &Endpoint{Hosts: []string{u.Path}}
	return e, e.parseOptions(u)
}

func parseHost(host, port, example string) (address string, err error) {
	u, err := url.Parse("redis://" + host)
	switch {
	case err != nil:
		return "", errEncoding
	case u.Hostname() == "":
		return "", errors.New("has no host: write for example " + example)
	case u.Port() != "":
		if n, err := strconv.Atoi(u.Port()); err != nil || n < 1 || n > math.MaxUint16 {
			return "", errors.New("must have a port from 1 to 65535")
		}
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)), nil
}

// parseOptions reads the credentials, database and query parameters.
func (e *Endpoint) parseOptions(u *url.URL) error {
	if db := strings.Trim(u.Path, "/"); u.Scheme != "unix" && strings.Trim(db, "0123456789") != "" {
		return errors.New("must end in the number of a database, for example /0")
	}
	query := u.Query()
	if e.Mode == Sentinel {
		e.Master = query.Get("master")
		if e.Master == "" {
			return errors.New("has no master: add ?master= and the name that the sentinels give it")
		}
		e.SentinelUsername = query.Get("sentinel_username")
		e.SentinelPassword = query.Get("sentinel_password")
		for _, key := range [...]string{"master", "sentinel_username", "sentinel_password"} {
			query.Del(key)
		}
	}
	if err := translateParameters(u, query); err != nil {
		return err
	}
	u.RawQuery = query.Encode()
	parsed, err := goredis.ParseURL(u.String())
	if err != nil {
		problem := strings.TrimPrefix(err.Error(), "redis: ")
		if strings.Contains(problem, "@") { // The parameter is the end of a password.
			return errEncoding
		}
		if !strings.HasPrefix(problem, "unexpected option") {
			// The rest of the text quotes the parameter's value, which may be a secret.
			problem, _, _ = strings.Cut(problem, ": ")
		}
		return fmt.Errorf("has a wrong parameter: %s", problem)
	}
	if e.Mode == Cluster && parsed.DB != 0 {
		return errors.New("must not end in a database but 0: a Cluster has no other")
	}
	if e.Mode != Standalone && parsed.TLSConfig != nil {
		parsed.TLSConfig.ServerName = "" // each server has its own
	}
	e.Options = *parsed
	return nil
}

// translateParameters rewrites the parameters of other Redis clients, which providers
// put into their URLs, to the form that go-redis reads.
func translateParameters(u *url.URL, query url.Values) error {
	if query.Has("username") || query.Has("password") {
		password, _ := u.User.Password()
		u.User = url.UserPassword(cmp.Or(query.Get("username"), u.User.Username()), cmp.Or(query.Get("password"), password))
	}
	if (query.Has("skip_verify") || query.Has("ssl_cert_reqs")) && u.Scheme != "rediss" {
		return errors.New("has a TLS parameter but does not use TLS: write rediss://")
	}
	switch strings.TrimPrefix(strings.ToLower(query.Get("ssl_cert_reqs")), "cert_") {
	case "none":
		query.Set("skip_verify", "true")
	case "", "required", "optional":
	default:
		return errors.New("has a wrong parameter: ssl_cert_reqs must be required or none")
	}
	// family selects IPv4 or IPv6 in ioredis; Go tries both.
	for _, key := range [...]string{"username", "password", "ssl_cert_reqs", "family"} {
		query.Del(key)
	}
	return nil
}
