// Package management reads from RabbitMQ's management HTTP API.
package management

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// maxResponse limits the size of a response in bytes.
const maxResponse = 16 << 20

// maxConnections limits the concurrent requests of a client, so that all can reuse a connection.
const maxConnections = 32

// Client reads one vhost. It is safe for concurrent use.
type Client struct {
	// base is the server's URL without credentials.
	base          string
	configuredURL string
	dialer        *broker.Dialer
	vhost         string
	http          *http.Client
}

// New returns a client, or nil for an empty URL. A URL without a user takes the
// endpoint's login.
func New(text string, dialer *broker.Dialer) (*Client, error) {
	if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return nil, core.Setupf("the management URL of the rabbit transport cannot be read: write http://user:password@host:15672")
	}
	transport := &http.Transport{MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections, IdleConnTimeout: broker.IdleTime}
	c := &Client{
		// Providers hand out the address of the web UI or of /api.
		base:          u.Scheme + "://" + u.Host + strings.TrimSuffix(strings.TrimRight(u.EscapedPath(), "/"), "/api"),
		configuredURL: text, dialer: dialer, vhost: dialer.Endpoint.Vhost,
		http: &http.Client{Transport: transport, Timeout: broker.CallTimeout},
	}
	transport.DialTLSContext = c.dialTLS
	return c, nil
}

func (c *Client) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	login, _ := c.dialer.Login(ctx) // An error concerns only the password.
	secure := tls.Dialer{NetDialer: &net.Dialer{Timeout: broker.CallTimeout}, Config: login.TLS}
	return secure.DialContext(ctx, network, address)
}

// login returns the current user and password.
func (c *Client) login(ctx context.Context) (broker.Login, error) {
	u, err := url.Parse(c.dialer.Credentials.URL(ctx, c.configuredURL))
	if err != nil { // The error would quote the password.
		return broker.Login{}, errors.New("the management URL of the rabbit transport cannot be read: percent-encode its password")
	}
	if u.User == nil {
		return c.dialer.Login(ctx)
	}
	password, _ := u.User.Password()
	return broker.Login{User: u.User.Username(), Password: password}, nil
}

// Close closes the idle connections. The client remains usable.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Queue is the state of a queue. Name is empty if the queue does not exist.
type Queue struct {
	Name       string `json:"name"`
	Type       string `json:"type"`
	Durable    bool   `json:"durable"`
	AutoDelete bool   `json:"auto_delete"`
	Arguments  Values `json:"arguments"`

	// The other fields are statistics: several seconds old, and absent for a new queue.
	Messages       int64  `json:"messages"`
	Delayed        int64  `json:"messages_delayed"`
	Unacknowledged int64  `json:"messages_unacknowledged"`
	Policy         string `json:"policy"`
	OperatorPolicy string `json:"operator_policy"`
	Effective      Values `json:"effective_policy_definition"`
	Consumers      []struct {
		Timeout any `json:"consumer_timeout"` // milliseconds; older servers omit it
	} `json:"consumer_details"`
}

// ConsumerTimeout returns the shortest timeout of the queue's consumers, or 0 if the server reports none.
func (q Queue) ConsumerTimeout() time.Duration {
	var timeouts []time.Duration
	for _, consumer := range q.Consumers {
		ms, _ := consumer.Timeout.(float64)
		if ms > 0 {
			timeouts = append(timeouts, time.Duration(ms)*time.Millisecond)
		}
	}
	if len(timeouts) == 0 {
		return 0
	}
	return slices.Min(timeouts)
}

// Values are arguments or a policy definition, with whole numbers as int64.
type Values map[string]any

// UnmarshalJSON also accepts [], which some versions send for an empty object.
func (v *Values) UnmarshalJSON(data []byte) error {
	*v = Values{}
	if string(data) == "[]" {
		return nil
	}
	err := json.Unmarshal(data, (*map[string]any)(v))
	for name, value := range *v {
		if n, ok := value.(float64); ok && n == math.Trunc(n) {
			(*v)[name] = int64(n)
		}
	}
	return err
}

// String returns v as JSON, sorted by name.
func (v Values) String() string {
	text, _ := json.Marshal(v) // its values came from JSON or a config
	return string(text)
}

// Equal reports whether v and other have the same names and values.
func (v Values) Equal(other map[string]any) bool {
	return len(v)+len(other) == 0 || v.String() == Values(other).String()
}

// Queue returns the state of a queue.
func (c *Client) Queue(ctx context.Context, name string) (q Queue, err error) {
	_, err = c.get(ctx, &q, "queues", c.vhost, name)
	return q, err
}

// Exchange is the state of an exchange.
type Exchange struct {
	Type    string `json:"type"`
	Delayed int64  `json:"messages_delayed"` // held by the delayed-message plugin
}

// Exchange returns the state of an exchange, or the zero value if it does not exist.
func (c *Client) Exchange(ctx context.Context, name string) (e Exchange, err error) {
	_, err = c.get(ctx, &e, "exchanges", c.vhost, name)
	return e, err
}

// Binding routes messages from an exchange to a queue.
type Binding struct {
	Exchange  string `json:"source"`
	Queue     string `json:"destination"`
	Key       string `json:"routing_key"`
	Arguments Values `json:"arguments"`
}

// Bindings returns the bindings to a queue, without that of the default exchange.
func (c *Client) Bindings(ctx context.Context, queue string) (bindings []Binding, err error) {
	_, err = c.get(ctx, &bindings, "queues", c.vhost, queue, "bindings")
	return slices.DeleteFunc(bindings, func(b Binding) bool { return b.Exchange == "" }), err
}

// Overview describes the server.
type Overview struct {
	ExchangeTypes []ExchangeType `json:"exchange_types"`
	Time          time.Time      `json:"-"` // the server's clock in whole seconds; zero if unknown
}

// ExchangeType is an exchange type that the server supports.
type ExchangeType struct {
	Name string `json:"name"`
}

// Overview returns facts about the server.
func (c *Client) Overview(ctx context.Context) (Overview, error) {
	var o Overview
	header, err := c.get(ctx, &o, "overview")
	if err == nil && len(o.ExchangeTypes) == 0 {
		err = fmt.Errorf("%s is not RabbitMQ's management API", c.base)
	}
	o.Time, _ = http.ParseTime(header.Get("Date"))
	return o, err
}

// Alarms returns the resource alarms of the cluster, such as "disk on rabbit@a".
func (c *Client) Alarms(ctx context.Context) (alarms []string, err error) {
	var check struct {
		Status string `json:"status"`
		Alarms []struct {
			Node     string `json:"node"`
			Resource string `json:"resource"`
		} `json:"alarms"`
	}
	if _, err := c.get(ctx, &check, "health", "checks", "alarms"); err != nil {
		return nil, err
	}
	for _, alarm := range check.Alarms {
		alarms = append(alarms, alarm.Resource+" on "+alarm.Node)
	}
	if check.Status != "ok" && len(alarms) == 0 {
		return nil, fmt.Errorf("rabbitmq's management at %s does not report alarms", c.base)
	}
	return alarms, nil
}

// get decodes one resource. A 404 leaves into unchanged.
func (c *Client) get(ctx context.Context, into any, path ...string) (http.Header, error) {
	for i := range path {
		path[i] = url.PathEscape(path[i])
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/api/"+strings.Join(path, "/"), http.NoBody)
	if err != nil {
		return nil, err
	}
	login, err := c.login(ctx)
	if err != nil {
		return nil, err
	}
	request.SetBasicAuth(login.User, login.Password)
	response, err := c.http.Do(request)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		return nil, fmt.Errorf("rabbitmq's management at %s cannot be reached: %w", c.base, err)
	}
	defer func() {
		_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, maxResponse)) // lets the connection be reused
		_ = response.Body.Close()
	}()
	status := response.StatusCode
	if status == http.StatusServiceUnavailable && path[0] == "health" { // the body says why the check has failed
		status = http.StatusOK
	}
	switch status {
	case http.StatusOK:
		if err := json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(into); err != nil {
			return nil, fmt.Errorf("read the reply of rabbitmq's management at %s: %w", c.base, err)
		}
		return response.Header, nil
	case http.StatusNotFound:
		return nil, nil
	case http.StatusUnauthorized, http.StatusForbidden:
		return nil, secret.Refused(core.Setupf("rabbitmq's management at %s refuses user %q: give the user the tag monitoring or management and permissions on vhost %q, or correct the management URL", c.base, login.User, c.vhost))
	}
	return nil, fmt.Errorf("rabbitmq's management at %s answers %s", c.base, response.Status)
}
