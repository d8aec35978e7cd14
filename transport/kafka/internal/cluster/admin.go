package cluster

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Admin is a client for requests that a broker answers at once. It is safe for concurrent use.
type Admin struct {
	*kadm.Client
	Raw *kgo.Client

	config    *Config
	dedicated chan struct{} // semaphore; see Dedicated
	listing   listing
}

const (
	// adminIdleTimeout keeps connections between two statistics samples. Load balancers drop a
	// silent connection from four minutes on.
	adminIdleTimeout = 3 * time.Minute
	maxDedicated     = 8
)

// OpenAdmin returns an admin client that is not connected yet.
func (c *Config) OpenAdmin() (*Admin, error) {
	client, err := c.SharedClient("admin", kgo.ConnIdleTimeout(adminIdleTimeout))
	if err != nil {
		return nil, err
	}
	return c.AdminOf(client), nil
}

// AdminOf returns an Admin that uses client.
func (c *Config) AdminOf(client *kgo.Client) *Admin {
	return &Admin{
		Client: kadm.NewClient(client), Raw: client, config: c,
		dedicated: make(chan struct{}, maxDedicated), listing: listing{lock: make(chan struct{}, 1)},
	}
}

// Dedicated calls f with a temporary client, for requests that a broker may hold for long. A broker
// serves one request of a connection at a time, so they would delay other processes. Few calls run at
// once, and f's timeout starts only when its call does.
func (a *Admin) Dedicated(ctx context.Context, f func(context.Context, *Admin) error) error {
	select {
	case a.dedicated <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-a.dedicated }()
	own, err := a.config.OpenAdmin()
	if err != nil {
		return err
	}
	defer own.Close()
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	return f(ctx, own)
}

// DescribeTopics describes the named topics as they are now. ListTopics alone may answer from the
// cache that another user of the client has filled, and lists all topics if there are no names.
func (a *Admin) DescribeTopics(ctx context.Context, names ...string) (kadm.TopicDetails, error) {
	if len(names) == 0 {
		return kadm.TopicDetails{}, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if _, err := req.RequestWith(ctx, a.Raw); err != nil { // refreshes the cache
		return nil, err
	}
	return a.ListTopics(ctx, names...)
}
