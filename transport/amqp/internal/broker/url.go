package broker

import (
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Endpoint is a parsed AMQP URL.
type Endpoint struct {
	secure     bool
	hosts      []string // host:port, tried in this order from the last one that answered
	Vhost      string
	User       string
	Password   string
	external   bool // SASL EXTERNAL: log in with the client certificate
	heartbeat  time.Duration
	channelMax uint16
	frameMax   int
	tls        tlsParameters

	timeoutPerHost time.Duration
}

// Defaults for parts that a URL omits.
const (
	defaultUser      = "guest"
	defaultHeartbeat = 10 * time.Second
)

var errURL = errors.New("cannot be read: write amqp:// or amqps://user:password@host:port,host:port/vhost?heartbeat=10 and percent-encode special characters of the password and the vhost")

// ParseURL parses an amqp:// or amqps:// URL. The error continues a sentence whose subject
// is the URL. Errors of net/url are not passed on, because they may quote the password.
func ParseURL(text string) (Endpoint, error) {
	a := Endpoint{Vhost: "/", User: defaultUser, Password: defaultUser, heartbeat: defaultHeartbeat, timeoutPerHost: dialTimeout}
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok || (scheme != "amqp" && scheme != "amqps") {
		return a, errURL
	}
	a.secure = scheme == "amqps"
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	authority, tail := rest[:end], rest[end:]
	at := strings.LastIndexByte(authority, '@')
	for host := range strings.SplitSeq(authority[at+1:], ",") {
		full, err := hostPort(host, a.secure)
		if err != nil {
			return a, err
		}
		a.hosts = append(a.hosts, full)
	}
	u, err := url.Parse(scheme + "://" + authority[:at+1] + "host" + tail)
	if err != nil {
		return a, errURL
	}
	if u.User != nil {
		a.User = u.User.Username()
		a.Password, _ = u.User.Password()
	}
	if name := strings.TrimPrefix(u.EscapedPath(), "/"); name != "" {
		a.Vhost, err = url.PathUnescape(name)
		if err != nil {
			return a, errURL
		}
	}
	return a, a.readQuery(u.Query())
}

func hostPort(host string, secure bool) (string, error) {
	port := "5672"
	if secure {
		port = "5671"
	}
	u, err := url.Parse("amqp://" + host)
	if err != nil || u.Host == "" || u.Hostname() == "" {
		return "", errURL
	}
	if u.Port() != "" {
		port = u.Port()
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return "", errURL
	}
	return net.JoinHostPort(u.Hostname(), port), nil
}

// Server names the nodes and the virtual host.
func (a *Endpoint) Server() string { return strings.Join(a.hosts, ",") + "/" + a.Vhost }

// FirstHost returns the first host:port of the URL.
func (a *Endpoint) FirstHost() string { return a.hosts[0] }
