package broker

import (
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/goconsumer/consumer/transport/internal/hostlist"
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
	port := "5672"
	if a.secure {
		port = "5671"
	}
	hosts, u, ok := hostlist.Parse(scheme, rest, port)
	if !ok {
		return a, errURL
	}
	a.hosts = hosts
	if u.User != nil {
		a.User = u.User.Username()
		a.Password, _ = u.User.Password()
	}
	if name := strings.TrimPrefix(u.EscapedPath(), "/"); name != "" {
		vhost, err := url.PathUnescape(name)
		if err != nil {
			return a, errURL
		}
		a.Vhost = vhost
	}
	return a, a.readQuery(u.Query())
}

// Server names the nodes and the virtual host.
func (a *Endpoint) Server() string { return strings.Join(a.hosts, ",") + "/" + a.Vhost }

// FirstHost returns the first host:port of the URL.
func (a *Endpoint) FirstHost() string { return a.hosts[0] }
