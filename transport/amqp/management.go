package amqp

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// management is the HTTP API of the broker (rabbitmq_management). Its counts are some
// seconds old.
type management struct {
	base   *url.URL
	vhost  string
	client *http.Client
}

// newManagement is nil without a URL. One without a user takes that of the AMQP URL.
func newManagement(text string, a broker.Endpoint, trust *tls.Config) (*management, error) {
	if text == "" {
		return nil, nil
	}
	base, err := url.Parse(text)
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Host == "" {
		return nil, core.Setupf("the management URL of the rabbit transport cannot be read: write http://user:password@host:15672")
	}
	if base.User == nil {
		base.User = url.UserPassword(a.User, a.Password)
	}
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
	return &management{base: base, vhost: a.Vhost, client: &http.Client{Transport: transport, Timeout: broker.CallTimeout}}, nil
}

// seen is what the HTTP API tells of a queue and AMQP does not.
type seen struct {
	inFlight int64 // unacknowledged in the work queue
	held     int64 // unacknowledged where jobs wait until they are due
	exchange int64 // waiting in the exchange of the delay plugin
}

func (m *management) look(ctx context.Context, t topology) (s seen, err error) {
	if s.inFlight, err = m.unacknowledged(ctx, t.queue); err != nil {
		return s, err
	}
	for _, name := range t.delayQueues() {
		n, err := m.unacknowledged(ctx, name)
		if err != nil {
			return s, err
		}
		s.held += n
	}
	if t.options.Delay == DelayPlugin {
		var exchange struct {
			Delayed int64 `json:"messages_delayed"`
		}
		err = m.get(ctx, &exchange, "exchanges", m.vhost, t.queue+".delayed")
		s.exchange = exchange.Delayed
	}
	return s, err
}

// unacknowledged is 0 for a queue that is not there.
func (m *management) unacknowledged(ctx context.Context, queue string) (int64, error) {
	var counts struct {
		N int64 `json:"messages_unacknowledged"`
	}
	err := m.get(ctx, &counts, "queues", m.vhost, queue)
	return counts.N, err
}

// get reads one object; what is not there stays empty.
func (m *management) get(ctx context.Context, into any, path ...string) error {
	for i := range path {
		path[i] = url.PathEscape(path[i])
	}
	at := *m.base
	at.User = nil
	where := strings.TrimSuffix(at.String(), "/")
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, where+"/api/"+strings.Join(path, "/"), http.NoBody)
	if err != nil {
		return err
	}
	password, _ := m.base.User.Password()
	request.SetBasicAuth(m.base.User.Username(), password)
	response, err := m.client.Do(request)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		return fmt.Errorf("rabbitmq's management at %s cannot be reached: %w", where, err)
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusOK:
		return json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(into)
	case http.StatusNotFound:
		return nil
	case http.StatusUnauthorized, http.StatusForbidden:
		return core.Setupf("rabbitmq's management at %s refuses user %q: give the user the tag monitoring or management, or correct the management URL", where, m.base.User.Username())
	}
	return fmt.Errorf("rabbitmq's management at %s answers %s", where, response.Status)
}
