package config

import (
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport/schema"
)

// minMemory is the least memory with which a child process starts.
const minMemory = 32 << 20

func positive() *schema.Type { return schema.Int(1, math.MaxInt32) }

// processKeys are the keys that a process has on every transport.
func processKeys(opts Options) []schema.Key {
	return slices.Concat(queueKeys(), formatKeys(opts), policyKeys())
}

func queueKeys() []schema.Key {
	d := processes.DefaultSpec()
	return []schema.Key{
		{Name: "enabled", Type: schema.Bool(), Default: true, Doc: "Whether run --all includes the process."},
		{Name: "transport", Type: schema.Name(), Doc: "Name of an entry in transports. Required."},
		{Name: "queue", Type: schema.NonEmpty(), Doc: "Name of the list, queue or topic. Required."},
		{Name: "types", List: schema.NonEmpty(), Doc: "Job types or patterns to run. The default is every registered type."},
		{Name: "ignore_types", List: schema.NonEmpty(), Doc: "Job types or patterns to discard without running them, such as the events of a topic that this subscriber does not want."},
		{Name: "replicas", Type: schema.Int(1, 1000), Default: d.Replicas, Doc: "Independent consumers on this host."},
		{Name: "concurrency", Type: schema.Int(1, 100_000), Default: d.Concurrency, Doc: "Jobs that run at once in each replica. If it is unset and workers have a `worker.concurrency` above 1, it is at least their capacity: 32 for `worker.count: 4` and `worker.concurrency: 8`."},
		{Name: "isolation", Type: schema.Enum("goroutine", "os"), Default: string(d.Isolation), Doc: "With `os`, each replica runs in a child process."},
		{Name: "priority", Type: schema.Enum("none", "levels"), Default: string(d.Priority), Doc: "With `levels`, jobs run in the order of their meta.priority."},
		{Name: "ordering", Type: schema.Enum("none", "key", "partition", "queue"), Default: string(d.Ordering),
			Doc: "Which jobs run one after another. On Kafka the default is `key`, except with `kafka.mode: share`."},
		{Name: "order_by", Type: schema.Checked(checkKeyBy), Doc: "The field that groups jobs under `ordering: key`, such as payload.accountId. A job without that field uses its meta.partitionKey. PostgreSQL and Redis only."},
		{Name: "retry_order", Type: schema.Enum("relaxed", "strict", "hold"),
			Doc: "With `strict`, the later jobs of an ordering key wait while a job is retried, and with `relaxed` they overtake it. With `hold`, which needs tracking, they also wait for a job that has failed for good. " +
				"The default is `strict`, but `relaxed` for other programs' Kafka records unless you set `ordering`."},
		{Name: "fair_by", Type: schema.Checked(checkKeyBy), Doc: "Let the job types (type) or the values of a key (meta.tenantId, payload.tenant.id) take turns. PostgreSQL and Redis only."},
		{Name: "handler_timeout", Type: schema.Duration(0), Default: d.HandlerTimeout,
			Env: "JOB_HANDLER_TIMEOUT_SECONDS", EnvType: wholeUnits(time.Second, 0), Doc: "Time limit of one attempt. 0s means none."},
		{Name: "shutdown_timeout", Type: schema.Duration(time.Millisecond), Default: d.ShutdownTimeout,
			Doc: "How long running jobs may finish at shutdown before they are requeued."},
		{Name: "stop_on_outage", Type: schema.Bool(), Doc: "With `true`, a host that cannot reach the broker cancels its running jobs before another host can get them, as it does ordered jobs."},
		{Name: "max_crashes", Type: positive(), Default: d.MaxCrashes, Doc: "Limits how often one job may crash its host. The job becomes a dead letter after `max_crashes` + 3 crashes, which is eight by default. A job that waits for a limit or a lease between crashes gets up to two more."},
		{Name: "max_defers", Type: positive(), Default: d.MaxDefers, Doc: "Deferrals of one job before a deferral counts as a retry."},
		{Name: "max_stuck", Type: positive(), Default: d.MaxStuck, Doc: "Handlers that may ignore their timeout before the process stops, and /livez and /readyz fail."},
		{Name: "max_size", Type: schema.Size(1), Default: d.MaxSize, Doc: "Largest message. Larger ones are dead-lettered."},
		{Name: "default_job_type", Type: schema.NonEmpty(), Doc: "Job type for messages that name none."},
	}
}

func policyKeys() []schema.Key {
	d := processes.DefaultSpec()
	return []schema.Key{
		{Name: "unregistered", Type: schema.Enum("wait", "retry", "dead", "skip"), Default: "wait",
			Doc: "What happens to a job that has no handler, or whose payload does not fit it. `wait` defers it as long as it would be retried, and `retry` up to `max_defers` times. `dead` makes it a dead letter at once. `skip` discards a job without a handler."},
		{Name: "log_success", Type: schema.Bool(), Default: d.LogSuccess, Doc: "Log successful jobs at info level instead of debug."},
		{Name: "backlog_warning", Type: schema.Duration(0), Default: DefaultBacklogWarning, Doc: "How long a job may wait to start before `consumer status` and the dashboard report it. 0s means never."},
		{Name: "cancel_notices", Type: schema.Bool(), Default: false, Doc: "Publish a job of type consumer.cancelled for each waiting job that is cancelled. Needs tracking."},
		{Name: "library", Type: schema.Enum("laravel", "nestjs"), Doc: "The framework library that reads this queue to count and list jobs. Cancelling or removing a job then also removes its message at once, so that the library stops counting it. A config that the library derives sets this key."},
		{Name: "accept", List: schema.Enum("delay", "priority", "order", "retention", "fanout"), Doc: "Guarantees that the transport may weaken. `fanout` allows a config in which two former subscribers no longer each get every event, as after a move from RabbitMQ to Redis."},
		retryKey(),
		retryTypesKey(),
		deadLetterKey(),
		idempotencyKey(),
		uniqueKey(),
		debounceKey(),
		rateLimitKey(),
		concurrencyLimitKey(),
		circuitBreakerKey(),
		{Name: "restart", Doc: "Backoff for restarting a crashed replica.", Keys: []schema.Key{
			{Name: "initial", Type: schema.Duration(time.Millisecond), Default: d.Restart.Initial, Doc: "First delay before a restart."},
			{Name: "max", Type: schema.Duration(time.Millisecond), Default: d.Restart.Max, Doc: "Longest delay before a restart."},
			{Name: "limit", Type: positive(), Default: d.Restart.Limit, Doc: "Consecutive crashes before the process stops."},
		}},
		{Name: "recycle", Doc: "When to restart a replica gracefully, for handlers that leak.", Keys: []schema.Key{
			{Name: "jobs", Type: positive(), Doc: "Restart after this many jobs."},
			{Name: "memory", Type: schema.Size(minMemory), Doc: "Restart at this memory use. Needs Linux and isolation: os."},
			{Name: "after", Type: schema.Duration(time.Second), Doc: "Restart after this time, plus up to 10 % of jitter."},
		}},
		{Name: "memory_limit", Type: schema.Size(minMemory), Doc: "Memory use at which a replica is killed and restarted. Needs Linux and isolation: os."},
	}
}
