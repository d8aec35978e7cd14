package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// Kafka accepts a commit from outside a group only while the group has no members. After a process has changed its
// queue, its hosts are members that read other topics. A move or rewind then joins as a guest, which fetches nothing.

// otherMembers describes the members of a group, apart from the guest.
type otherMembers struct {
	count  int
	isNext bool // The group has protocol next.
	// mayRead is false only if none of them subscribes to a topic of the process.
	mayRead bool
	// isRebalancing means that a classic group does not show the subscriptions now.
	isRebalancing bool
}

// RequireUnread returns an error that wraps brokerops.ErrQueueInUse if a member of the group reads the process's topics.
func RequireUnread(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
	_, err := requireUnread(ctx, cfg, adm, "")
	return err
}

func requireUnread(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, guestID string) (otherMembers, error) {
	deadline := time.Now().Add(cluster.AdminTimeout / 2)
	others, err := describeMembers(ctx, cfg, adm, guestID)
	for err == nil && others.isRebalancing && time.Now().Before(deadline) && wait.Sleep(ctx, cluster.MetadataMinAge) {
		others, err = describeMembers(ctx, cfg, adm, guestID)
	}
	if err == nil && others.mayRead {
		err = fmt.Errorf("%w: Kafka group %s has members that may read queue %s: stop its workers first; a crashed or static member stays until kafka.session_timeout has passed",
			brokerops.ErrQueueInUse, cfg.Group, cfg.Topic)
	}
	return others, err
}

func describeMembers(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, guestID string) (others otherMembers, _ error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	classic, err := cluster.DescribeGroup(ctx, adm, cfg.Group)
	classic.Members = slices.DeleteFunc(classic.Members, func(m kadm.DescribedGroupMember) bool { return m.MemberID == guestID })
	if len(classic.Members) > 0 {
		others.count = len(classic.Members)
		others.isRebalancing = classic.State != "Stable"
		// Joining the consumers of another program could change their assignor.
		isOurs := classic.Protocol == kgo.CooperativeStickyBalancer().ProtocolName()
		others.mayRead = others.isRebalancing || !isOurs || slices.ContainsFunc(classic.JoinTopics(), cfg.Consumes)
	}
	next, _ := adm.DescribeConsumerGroups(ctx, cfg.Group) // Older brokers have no groups of protocol next.
	for _, m := range next[cfg.Group].Members {
		if m.MemberID == guestID {
			continue
		}
		others.count++
		others.isNext = true
		hasPattern := m.SubscribedTopicRegex != nil && *m.SubscribedTopicRegex != ""
		others.mayRead = others.mayRead || hasPattern || slices.ContainsFunc(m.SubscribedTopics, cfg.Consumes)
	}
	return others, err
}

// secureAccess makes sure that no worker reads the topics, and that the group will accept a commit.
func (o *offline) secureAccess(ctx context.Context) error {
	guestID, _ := o.membership()
	others, err := requireUnread(ctx, o.source.cfg, o.adm, guestID)
	if err != nil || others.count == 0 || o.guest != nil {
		return err
	}
	return o.joinAsGuest(ctx, others.isNext)
}

// membership returns the values of a commit from outside the group, unless there is a guest.
func (o *offline) membership() (memberID string, generation int32) {
	if o.guest == nil {
		return "", -1
	}
	return o.guest.GroupMetadata()
}

func (o *offline) joinAsGuest(ctx context.Context, isNext bool) (err error) {
	cfg := o.source.cfg
	names := slices.DeleteFunc(cfg.Consumed(o.existing), func(name string) bool { return !o.existing.Has(name) })
	joined := make(chan struct{})
	markJoined := sync.OnceFunc(func() { close(joined) })
	requests, abort := context.WithCancel(context.Background())
	opts := []kgo.Opt{
		kgo.WithContext(requests),
		kgo.ConsumerGroup(cfg.Group),
		kgo.Balancers(kgo.CooperativeStickyBalancer()),
		kgo.SessionTimeout(cfg.SessionTimeout),
		kgo.RebalanceTimeout(cfg.RebalanceTimeout),
		kgo.HeartbeatInterval(heartbeatInterval(cfg)),
		kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { markJoined() }),
	}
	if isNext {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	o.guest, err = cfg.Client("guest", opts...)
	if err != nil {
		abort()
		return err
	}
	o.abortGuest = abort
	o.guest.PauseFetchTopics(names...)
	o.guest.AddConsumeTopics(names...)
	ctx, cancel := context.WithTimeout(ctx, max(cfg.RebalanceTimeout, cfg.SessionTimeout))
	defer cancel()
	if notify.Wait(ctx, joined) {
		return nil
	}
	// Only a poll shows why the client could not join.
	return cluster.Wrap("join group "+cfg.Group, cmp.Or(o.guest.PollFetches(nil).Err(), ctx.Err())) //nolint:staticcheck // A nil context makes the poll return at once.
}

// close ends the guest's membership, if there is one.
func (o *offline) close(ctx context.Context) {
	if o.guest == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), CommitTimeout)
	defer cancel()
	_ = o.guest.LeaveGroupContext(ctx) // Its session would expire.
	o.abortGuest()
	o.guest.Close()
}

// commitSnapshots stores the snapshots in the group. Hosts may join or leave it meanwhile.
func (o *offline) commitSnapshots(ctx context.Context, snaps snapshots) error {
	for {
		err := o.source.sendWithinLimits(snaps, func(snaps snapshots) error {
			req := kmsg.NewPtrOffsetCommitRequest()
			req.Group = o.source.cfg.Group
			req.MemberID, req.Generation = o.membership()
			return snaps.send(ctx, o.client, req)
		})
		for _, snap := range snaps {
			err = cmp.Or(err, snap.err)
			snap.err = nil
		}
		if err == nil {
			return o.savePositions(ctx, snaps)
		}
		if !isRebalanceError(err) || !wait.Sleep(ctx, commitBackoff(err)) {
			return err
		}
		if err := o.secureAccess(ctx); err != nil {
			return err
		}
	}
}
