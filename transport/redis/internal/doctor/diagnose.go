// Package doctor checks a server's settings and ACLs, for consumer doctor and for workers.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/redisacl"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// maxClockOffset is the largest difference from the server's clock that passes.
const maxClockOffset = time.Second

// Diagnose runs every check for a queue. objects is the result of DiffTopology.
func Diagnose(ctx context.Context, q *broker.Queue, objects []transport.Object) ([]transport.Finding, error) {
	info, err := readInfo(ctx, q)
	if err != nil {
		return nil, q.WrapSetup("read INFO", err)
	}
	c := &diagnosis{q: q, info: info}
	if c.info["redis_version"] == "" {
		c.add("server", transport.SeverityInfo, "INFO is not available",
			"version, eviction, persistence and replication were not checked", "grant +info, or check these settings with the provider")
	} else {
		c.version()
		c.eviction()
		c.persistence(ctx)
		c.connections()
		c.denials()
	}
	c.replication(ctx)
	c.permissions(ctx, CheckACL(ctx, q))
	c.clock(ctx)
	c.keyTypes(objects)
	c.expiry(ctx)
	c.listOfTheQueuesName(ctx)
	c.stranded(ctx)
	err = c.priorityLists(ctx)
	return c.findings, err
}

// DiagnoseServer checks only whether q's server keeps its keys and has room. It finds nothing without INFO.
func DiagnoseServer(ctx context.Context, q *broker.Queue) []transport.Finding {
	info, _ := readInfo(ctx, q)
	c := &diagnosis{q: q, info: info}
	if c.info["redis_version"] != "" {
		c.eviction()
		c.persistence(ctx)
		c.memory()
		c.connections()
		c.denials()
	}
	return c.findings
}

// readInfo returns nothing if the user may not run INFO.
func readInfo(ctx context.Context, q *broker.Queue, sections ...string) (map[string]string, error) {
	if !Permits(ctx, q, "INFO") {
		return nil, nil
	}
	return q.Info(ctx, sections...)
}

// diagnosis collects the findings for one queue.
type diagnosis struct {
	q        *broker.Queue
	info     map[string]string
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
	if _, err := fmt.Sscanf(c.info["redis_version"], "%d.%d", &major, &minor); err == nil && (major < 6 || (major == 6 && minor < 2)) {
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

func (c *diagnosis) memory() {
	used, _ := strconv.ParseInt(c.info["used_memory"], 10, 64)
	if limit, _ := strconv.ParseInt(c.info["maxmemory"], 10, 64); limit > 0 && used >= limit {
		c.add("memory", transport.SeverityWarning, fmt.Sprintf("Redis uses %d bytes, and maxmemory is %d", used, limit),
			"Redis refuses writes, evicts keys or grows beyond the limit", "raise maxmemory")
	}
}

func (c *diagnosis) persistence(ctx context.Context) {
	const check, fix = "persistence", "run CONFIG SET appendonly yes, and add it to redis.conf"
	var settings map[string]string
	if Permits(ctx, c.q, "CONFIG", "GET", "save") {
		settings = c.q.Client().ConfigGet(ctx, "save").Val()
	}
	save, known := settings["save"]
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

func (c *diagnosis) replication(ctx context.Context) {
	const check, loss, stop = "replication", "a failover loses the jobs that the promoted replica lacks", "publishing fails and workers do not start"
	wait := c.q.WaitReplicas
	connected, _ := strconv.Atoi(c.info["connected_slaves"])
	mayWait := Permits(ctx, c.q, "WAIT", "0", "1")
	lacksWait := mayWait && broker.LacksWait(c.q.Do(ctx, "WAIT", 0, 1).Err())
	switch message := fmt.Sprintf("%d replicas are connected, and redis.wait_replicas is %d", connected, wait); {
	case c.info["role"] == "slave":
		c.add(check, transport.SeverityError, "the server is a replica", "jobs cannot be published or claimed", "point the URL at the primary")
	case lacksWait && wait > 0:
		c.add(check, transport.SeverityError, "the server does not have the command WAIT", stop, broker.NoWaitFix)
	case c.info["redis_version"] == "":
		return
	case lacksWait && connected > 0:
		c.add(check, transport.SeverityWarning, "the server has replicas, but not the command WAIT", loss, "use a server that has WAIT for jobs that must survive a failover")
	case connected < wait:
		c.add(check, transport.SeverityError, message, stop, "connect more replicas, or lower redis.wait_replicas")
	case connected > wait:
		fix := fmt.Sprintf("set redis.wait_replicas: %d, which stops the work while a replica is away", connected)
		if !mayWait {
			fix = "grant +wait, and " + fix
		}
		c.add(check, transport.SeverityWarning, message, loss, fix)
	default:
		c.pass(check, message)
	}
}

func (c *diagnosis) permissions(ctx context.Context, denied error) {
	const check = "permissions"
	switch {
	case denied != nil:
		c.add(check, transport.SeverityError, denied.Error(), "workers do not start", "grant the missing permissions; docs/reference/redis.md has the whole ACL")
	case !Permits(ctx, c.q, "CLIENT", "ID") || !Permits(ctx, c.q, "CLIENT", "UNBLOCK", "0") || !c.q.CanUnblock(ctx):
		c.add(check, transport.SeverityInfo, "CLIENT UNBLOCK is not available",
			fmt.Sprintf("an idle worker takes up to %s to stop or to see a job in a priority list", broker.ShortBlock), "grant +client|id +client|unblock if the provider allows it")
	default:
		c.pass(check, "the commands of a worker are available")
	}
}

// denials reports commands that the ACL has refused, including those that a client library sends by itself.
func (c *diagnosis) denials() {
	count, _ := strconv.Atoi(strings.TrimPrefix(c.info["errorstat_NOPERM"], "count="))
	if count > 0 {
		c.add("denials", transport.SeverityInfo, fmt.Sprintf("the server has denied %d commands, of any user, since its start or CONFIG RESETSTAT", count),
			"if the number grows while only this program runs, its user lacks a permission", "run ACL LOG to see the users and commands")
	}
}

func (c *diagnosis) clock(ctx context.Context) {
	before := time.Now()
	server, err := c.q.Client().Time(ctx).Result()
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
	for _, key := range slices.Concat(c.q.Keys.Lists, c.q.Keys.DeadLists(), c.q.Keys.DelaySets()) {
		if !Permits(ctx, c.q, "TTL", key) {
			continue
		}
		ttl := c.q.Client().TTL(ctx, key).Val()
		if ttl > 0 {
			c.add("expiry", transport.SeverityDataLoss, fmt.Sprintf("%s expires in %s", key, ttl), "Redis then deletes all jobs in it", fmt.Sprintf("PERSIST %q", key))
		}
	}
}

// mayRead reports whether the ACL admits a list. It asks without a denial, which the server would count.
func (c *diagnosis) mayRead(ctx context.Context, list string) bool {
	reader := redisacl.On(redisacl.Named(list), "LLEN")
	return reader.Check(ctx, c.q.Client(), c.q.Keys.Leases) == nil
}

// listOfTheQueuesName finds another program's list in front of a process that lacks a format.
func (c *diagnosis) listOfTheQueuesName(ctx context.Context) {
	name := c.q.Binding.Queue
	if c.q.Keys.IDSuffix != "" || slices.Contains(c.q.Keys.Lists, name) || !c.mayRead(ctx, name) {
		return
	}
	if n := c.q.Client().LLen(ctx, name).Val(); n > 0 {
		c.add("format", transport.SeverityWarning, fmt.Sprintf("the list %s has %d messages, but the process reads %s", name, n, c.q.Keys.Ready),
			"they do not run here", "if they should, set the process's format, such as raw or celery")
	}
}

func (c *diagnosis) priorityLists(ctx context.Context) error {
	counts, err := c.q.CountUnread(ctx)
	hasUnreadSteps := c.unreadSteps(ctx)
	if err == nil && len(counts) == 0 && !hasUnreadSteps {
		c.pass("priority", "no jobs wait in unread priority lists")
	}
	for _, list := range slices.Sorted(maps.Keys(counts)) {
		c.add("priority", transport.SeverityWarning, fmt.Sprintf("%d jobs wait in %s", counts[list], list),
			"they start late, once a worker has moved them to the normal list", unreadFix(c.q.Keys))
	}
	return err
}
