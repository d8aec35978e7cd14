// Package transport, for applications and plug-in authors, defines how a broker plugs into consumer. A
// [Transport] is one value that brings its URL schemes, its YAML keys and its driver:
//
//	cli.Main(cli.Options{Transports: []transport.Transport{nats.Transport()}})
//
// The driver implements [core.Driver]. It enables further commands by implementing
// the optional interfaces of this package, [core.Inspector] and deadletter.Opener.
package transport

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/schema"
)

// Transport describes one kind of broker. Name, Schemes and Open are required.
type Transport struct {
	// Name identifies the transport, for example "kafka". By convention its YAML
	// section has the same name.
	Name string
	// Title is the broker's name in messages, for example "Kafka". The default is Name.
	Title string
	// Schemes are the URL schemes that select this transport.
	Schemes []string
	// Open returns the driver for an endpoint. It must not wait for the broker.
	Open func(Endpoint) (core.Driver, error)

	// Keys are added to the keys of a process in the config file.
	Keys []schema.Key
	// Configure validates one process and returns its driver options, which the
	// driver receives as Binding.Options. A reload restarts the process when they
	// are not deeply equal to the previous ones.
	Configure func(Process) any
	// TopicKeys and ConfigureTopic are Keys and Configure for a topic; see core.Binding.IsTopic. A broker that
	// copies no messages has neither, and each process of a topic is then sent a copy.
	TopicKeys      []schema.Key
	ConfigureTopic func(Process) any
	// CheckURL validates a URL without connecting. The error continues the sentence
	// "transports.NAME.url ..." and must not quote the URL, which may hold a password.
	CheckURL func(url string) error
	// QueueName is the type of the queue key. The default is schema.Name.
	QueueName *schema.Type
	// TLSSchemes maps each plain-text scheme to its TLS counterpart. A tls section
	// next to a plain-text scheme is a config error.
	TLSSchemes map[string]string
	// PoolKey names an integer key, such as "redis.pool". Endpoint.Pool is its largest
	// value among the processes that share the endpoint.
	PoolKey string
	// Management allows the endpoint key of that name.
	Management bool
	// Credentials means that the driver uses Endpoint.Credentials. It allows the endpoint key password_command.
	Credentials bool
	// DeadLetterCap means that the driver honours dead_letter.max_len.
	DeadLetterCap bool
	// Traits describe the broker to statistics and warnings.
	Traits Traits

	// Embed starts an in-process broker for embedded://NAME and returns a URL for Open.
	Embed func() (url string, stop func(), err error)
}

// Traits say how a broker differs from a plain queue with exact counts, which is the zero value.
type Traits struct {
	// BacklogPerProcess means that each process of a queue receives all its jobs. Otherwise the
	// processes share them, and a worker of one also serves the others.
	BacklogPerProcess bool
	// LateCounts means that the in-flight and delayed counts may be seconds old. Statistics raise
	// them to the counts of a host.
	LateCounts bool
	// ReadyIncludesInFlight means that the ready count includes the jobs in flight, unless those
	// have a count of their own. Statistics then subtract the count of a host.
	ReadyIncludesInFlight bool
	// NoCountIfMissing means that the ready count is nil exactly if the queue does not exist.
	NoCountIfMissing bool
	// HostsStores means that the server can also hold the state store and dead-letter lists.
	HostsStores bool
	// HostsTables means that the server is a PostgreSQL database, which can also hold both stores.
	HostsTables bool
	// Keyed is core.Capabilities.Keyed.
	Keyed bool
}

// Endpoint is an entry of the config's transports section. Its URLs may hold passwords.
type Endpoint struct {
	URL        string
	TLS        *tls.Config // nil without a tls section
	Management string      // base URL of the broker's HTTP API; may be empty
	Pool       int         // see Transport.PoolKey; 0 means the driver's default
	// Credentials have the current form of the URLs and of TLS. They are nil for an embedded broker.
	Credentials *Credentials
}

// Set is the list of transports that a program supports. If two have the same
// scheme, the later one is used.
type Set []Transport

const embeddedPrefix = "embedded://"

// Find returns the transport that handles url.
func (s Set) Find(url string) (Transport, bool) {
	scheme, _, _ := strings.Cut(url, "://")
	for _, t := range slices.Backward(s) {
		isEmbedded := t.Embed != nil && url == embeddedPrefix+t.Name
		if slices.Contains(t.Schemes, scheme) || isEmbedded {
			return t, true
		}
	}
	return Transport{}, false
}

// EmbeddedURL returns the embedded:// URL that replaces url under --embedded. A
// transport without an embedded broker is replaced by the first one that has one.
func (s Set) EmbeddedURL(url string) string {
	own, _ := s.Find(url)
	for _, t := range slices.Concat(Set{own}, s) {
		if t.Embed != nil {
			return embeddedPrefix + t.Name
		}
	}
	return url
}
