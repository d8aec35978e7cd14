package redis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

var _ transport.Diagnoser = (*Driver)(nil)

// maxClockOffset is the largest difference from the server's clock that passes.
const maxClockOffset = time.Second

// Diagnose implements transport.Diagnoser.
func (d *Driver) Diagnose(ctx context.Context, b core.Binding) ([]transport.Finding, error) {
	o, k, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	// This goes first: it tests the login, and on a Cluster it finds the queue's node.
	objects, err := d.DiffTopology(ctx, b)
	if err != nil {
		return nil, err
	}
	c := &diagnosis{client: d.of(&k), keys: &k}
	if c.info, err = readInfo(ctx, c.client); err != nil {
		return nil, d.fault("read INFO", err)
	}
	if c.info["redis_version"] == "" {
		c.add("server", transport.SeverityInfo, "INFO is not available",
			"version, eviction, persistence and replication were not checked", "grant +info, or check these settings with the provider")
	} else {
		c.version()
		c.eviction()
		c.persistence(ctx)
		c.replication(o.WaitReplicas)
	}
	c.permissions(ctx, d.checkRights(ctx, b.Queue, &k, o))
	c.clock(ctx)
	c.keyTypes(objects)
	c.expiry(ctx)
	err = c.priorityLists(ctx)
	return c.findings, d.fault("count the jobs of "+b.Queue, err)
}

// diagnosis collects the findings for one queue.
type diagnosis struct {
	client   *goredis.Client
	keys     *keys
	info     serverInfo
	findings []transport.Finding
}

func (c *diagnosis) add(check string, severity transport.Severity, message, consequence, fix string) {
	c.findings = append(c.findings, transport.Finding{Check: check, Severity: severity, Message: message, Consequence: consequence, Fix: fix})
}

func (c *diagnosis) pass(check, message string) { c.add(check, transport.SeverityOK, message, "", "") }

func (c *diagnosis) version() {
	name := "Redis " + c.info["redis_version"]
	if valkey := c.info["valkey_version"]; valkey != "" {
		name = "Valkey " + valkey
	}
	var major, minor int
	if _, err := fmt.Sscanf(c.info["redis_version"], "%d.%d", &major, &minor); err == nil && (major < 6 || major == 6 && minor < 2) {
		c.add("version", transport.SeverityError, name, "workers cannot start without BLMOVE", "upgrade to Redis 6.2 or newer")
		return
	}
	c.pass("version", name)
}

func (c *diagnosis) eviction() {
	policy := c.info["maxmemory_policy"]
	switch message := "maxmemory-policy is " + cmp.Or(policy, "not reported"); {
	case policy == "noeviction":
		c.pass("eviction", message)
	case policy == "":
		c.add("eviction", transport.SeverityInfo, message, "an allkeys policy would delete queues", "check the policy with the provider")
	case strings.HasPrefix(policy, "volatile-"):
		c.add("eviction", transport.SeverityWarning, message,
			"when memory is full, Redis deletes keys with a TTL, such as crash counts and locks; jobs are kept", evictionFix)
	default:
		c.add("eviction", transport.SeverityDataLoss, message, "when memory is full, Redis deletes whole queues", evictionFix)
	}
}

func (c *diagnosis) persistence(ctx context.Context) {
	const check, fix = "persistence", "run CONFIG SET appendonly yes, and add it to redis.conf"
	save, known := c.client.ConfigGet(ctx, "save").Val()["save"]
	switch {
	case c.info["aof_last_write_status"] == "err" || c.info["rdb_last_bgsave_status"] == "err":
		c.add(check, transport.SeverityDataLoss, "the last write to disk failed",
			"a restart loses the jobs since the last successful write", "check the server's log and disk space")
	case c.info["aof_enabled"] == "1":
		c.pass(check, "the append-only file is enabled")
	case known && save == "":
		c.add(check, transport.SeverityDataLoss, "the append-only file and snapshots are disabled", "a restart of Redis loses all jobs", fix)
	default:
		c.add(check, transport.SeverityWarning, "the append-only file is disabled", "a crash of Redis loses the jobs since the last snapshot", fix)
	}
}

func (c *diagnosis) replication(wait int) {
	const check = "replication"
	connected, _ := strconv.Atoi(c.info["connected_slaves"])
	switch message := fmt.Sprintf("%d replicas are connected, and redis.wait_replicas is %d", connected, wait); {
	case c.info["role"] == "slave":
		c.add(check, transport.SeverityError, "the server is a replica", "jobs cannot be published or claimed", "point the URL at the primary")
	case connected < wait:
		c.add(check, transport.SeverityError, message, "publishing fails and workers do not start", "connect more replicas, or lower redis.wait_replicas")
	case connected > 0 && wait == 0:
		c.add(check, transport.SeverityWarning, message, "a failover loses the jobs that were not replicated yet", "set redis.wait_replicas: 1")
	default:
		c.pass(check, message)
	}
}

func (c *diagnosis) permissions(ctx context.Context, denied error) {
	const check = "permissions"
	switch {
	case denied != nil:
		c.add(check, transport.SeverityError, denied.Error(), "workers do not start", "allow the commands and keys listed in docs/transports/redis.md")
	case !canUnblock(ctx, c.client):
		c.add(check, transport.SeverityInfo, "CLIENT UNBLOCK is not available",
			fmt.Sprintf("an idle worker takes up to %s to stop or to see a job in a priority list", shortBlock), "grant +client|id +client|unblock if the provider allows it")
	default:
		c.pass(check, "the commands of a worker are available")
	}
}

func (c *diagnosis) clock(ctx context.Context) {
	before := time.Now()
	server, err := c.client.Time(ctx).Result()
	after := time.Now()
	if err != nil {
		return // the permissions check reports a missing TIME
	}
	// Only the part that the round trip cannot explain counts.
	offset := max(before.Sub(server), server.Sub(after), 0).Round(time.Millisecond)
	message := fmt.Sprintf("the server's clock differs from this host's by %s", offset)
	if offset <= maxClockOffset {
		c.pass("clock", message)
		return
	}
	c.add("clock", transport.SeverityWarning, message, "due times that other programs write to the delay set are off by that much", "synchronise both hosts with NTP")
}

func (c *diagnosis) keyTypes(objects []transport.Object) {
	for _, o := range objects {
		if o.State == transport.ObjectDifferent {
			c.add("keys", transport.SeverityError, o.Name+" "+o.Detail, "commands on this key fail", "rename the key, or change redis.prefix or redis.keys")
		}
	}
}

func (c *diagnosis) expiry(ctx context.Context) {
	for _, key := range slices.Concat(c.keys.lists, c.keys.graves(), []string{c.keys.delay}) {
		if ttl := c.client.TTL(ctx, key).Val(); ttl > 0 {
			c.add("expiry", transport.SeverityDataLoss, fmt.Sprintf("%s expires in %s", key, ttl), "Redis then deletes all jobs in it", fmt.Sprintf("PERSIST %q", key))
		}
	}
}

func (c *diagnosis) priorityLists(ctx context.Context) error {
	counts, err := countUnread(ctx, c.client, c.keys)
	if err == nil && len(counts) == 0 {
		c.pass("priority", "no jobs wait in unread priority lists")
	}
	for _, list := range slices.Sorted(maps.Keys(counts)) {
		c.add("priority", transport.SeverityError, fmt.Sprintf("%d jobs wait in %s", counts[list], list),
			"the process does not read this list, so they never run", c.keys.unreadFix())
	}
	return err
}
