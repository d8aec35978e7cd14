package consumer

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/postgres"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/schema"
)

// sameSettings pairs each process key, at a value other than its default, with its Go form.
var sameSettings = map[string]QueueConfig{
	"":                       {},
	"types: [a.*]":           {Types: []string{"a.*"}},
	"ignore_types: [a.*]":    {IgnoreTypes: []string{"a.*"}},
	"replicas: 2":            {Replicas: 2},
	"concurrency: 2":         {Concurrency: 2},
	"priority: levels":       {Priorities: true},
	"ordering: queue":        {Ordering: OrderingQueue},
	"fair_by: type":          {FairBy: "type"},
	"handler_timeout: 0s":    {HandlerTimeout: -1},
	"shutdown_timeout: 1h":   {ShutdownTimeout: time.Hour},
	"backlog_warning: 0s":    {BacklogWarning: -1},
	"max_crashes: 2":         {MaxCrashes: 2},
	"max_defers: 2":          {MaxDefers: 2},
	"max_stuck: 2":           {MaxStuck: 2},
	"stop_on_outage: true":   {StopOnOutage: true},
	"max_size: 2":            {MaxSize: 2},
	"default_job_type: a":    {DefaultJobType: "a"},
	"format: delayqueue":     {Format: FormatDelayQueue},
	"unregistered: retry":    {RetryUnregistered: true},
	"unregistered: dead":     {FailUnregistered: true},
	"unregistered: skip":     {SkipUnregistered: true},
	"log_success: true":      {LogSuccess: true},
	"accept: [order]":        {Accept: []string{"order"}},
	"retry: {type: fixed}":   {Retry: RetryPolicy{Type: RetryFixed}},
	"retry: {multiplier: 3}": {Retry: RetryPolicy{Multiplier: 3}},
	"retry: {jitter: 0.5}":   {Retry: RetryPolicy{Jitter: 0.5}},
	"idempotency: {ttl: 1h}": {IdempotencyTTL: time.Hour},
	"unique: {window: 1s}":   {UniqueWindow: time.Second},
	"rate_limit: {limit: 5}": {RateLimit: RateLimit{Limit: 5}},
	"restart: {limit: 2}":    {Restart: Restart{Limit: 2}},

	"retry: {max_attempts: 10, max_delay: 1h}":                         {Retry: RetryPolicy{MaxAttempts: 10, MaxDelay: time.Hour}},
	"retry: {base_delay: 0s, jitter: 0}":                               {Retry: RetryPolicy{BaseDelay: NoDelay, Jitter: NoJitter}},
	"rate_limit: {limit: 5, per: 1h, burst: 2, by: type}":              {RateLimit: RateLimit{5, time.Hour, 2, "type"}},
	"concurrency_limit: {limit: 2, by: type}":                          {ConcurrencyLimit: ConcurrencyLimit{2, "type"}},
	"debounce: {wait: 1s, max_wait: 1h}":                               {DebounceWait: time.Second, DebounceMaxWait: time.Hour},
	"ordering: key, retry_order: strict":                               {Ordering: OrderingKey, RetryOrder: RetryStrict},
	"ordering: key, order_by: payload.id":                              {Ordering: OrderingKey, OrderBy: "payload.id"},
	"unique: {until: finished}":                                        {UniqueUntilFinished: true},
	"restart: {initial: 1s, max: 1h}":                                  {Restart: Restart{Initial: time.Second, Max: time.Hour}},
	"recycle: {jobs: 2, after: 1h}":                                    {Recycle: Recycle{Jobs: 2, After: time.Hour}},
	"dead_letter: {driver: log_only}":                                  {DeadLetter: DeadLetterConfig{LogOnly: true}},
	"dead_letter: {max_len: 2, on_full: drop_oldest}":                  {DeadLetter: DeadLetterConfig{MaxLen: 2, DropOldest: true}},
	"dead_letter: {driver: redis_list, transport: default, prefix: p}": {DeadLetter: DeadLetterConfig{Redis: &redis.Driver{}, Prefix: "p"}},
	"circuit_breaker: {}":                                              {CircuitBreaker: &CircuitBreaker{}},
	"circuit_breaker: {by: type, failures: 2, probe_interval: 1s, grace: 1h}": {
		CircuitBreaker: &CircuitBreaker{"type", 2, time.Second, time.Hour},
	},
	"retry: {type: linear}, retry_types: {a: {max_attempts: 9}}": {
		Retry: RetryPolicy{Type: RetryLinear}, RetryTypes: map[string]RetryPolicy{"a": {MaxAttempts: 9}},
	},
}

// sectionStructs are the sections whose keys are the fields of a struct, apart from case and underscores.
var sectionStructs = map[string]any{
	"processes.redis": redis.Options{}, "processes.amqp": amqp.Options{}, "processes.kafka": kafka.Options{}, "processes.postgres": postgres.Options{},
	"processes.retry_types": RetryPolicy{}, "tracking": tracking.Options{}, "schedules": Schedule{},
	"topics": TopicConfig{}, "topics.amqp": amqp.Options{}, "topics.kafka": kafka.Options{}, "workflows": Workflow{},
}

// otherKeys has the Go form of each remaining key or section, or the reason why it has none.
var otherKeys = map[string]any{
	"transports":                        "the program creates its drivers",
	"defaults":                          "queues can share a QueueConfig",
	"admin":                             "the program mounts package processes/admin in its own server",
	"notify.url":                        WithNotify,
	"notify.name":                       WithNotifyFormat,
	"notify.dashboard":                  WithNotifyFormat,
	"notify.severity":                   WithNotifyFormat,
	"notify.body":                       WithNotifyFormat,
	"notify.details":                    WithNotifyDetails,
	"processes.isolation":               "only the command line can start itself as a child",
	"processes.memory_limit":            "needs isolation",
	"processes.recycle.memory":          "needs isolation",
	"processes.mapping":                 QueueConfig{}.Mapping,
	"processes.schema_registry":         QueueConfig{}.Decoder,
	"handlers":                          Handle[any],
	"processes.handlers":                "a process with handlers of its own is a Worker of its own",
	"processes.cancel_notices":          "it serves frameworks with locks of their own; a cancellation frees the unique key of a Go job",
	"processes.rate_limit.fixed_window": "it serves the limiter of BullMQ, and a further field would break programs that list those of RateLimit",
	"processes.library":                 "it names a library of another language that reads the queue",
	"processes.enabled":                 Consume,
	"processes.transport":               NewWorker,
	"processes.queue":                   NewWorker,
	"processes.dead_letter.database":    WithSQLDeadLetters,
	"processes.own_prefix":              []any{amqp.Options{}.OwnPrefix, kafka.Options{}.OwnPrefix},
	"processes.delay_tiers":             []any{amqp.Options{}.DelayTiers, kafka.Options{}.DelayTiers},
	"topics.transport":                  NewClient,
	"topics.processes":                  TopicConfig{}.Queues,
	"topics.cloudevents":                []any{TopicConfig{}.Source, TopicConfig{}.Structured},
	"topics.raw":                        []any{TopicConfig{}.TypeHeader, TopicConfig{}.IDHeader},
	"tracking.store":                    WithTracking,
	"tracking.transport":                redis.NewTrackingStore,
	"tracking.prefix":                   redis.NewTrackingStore,
	"tracking.payloads":                 tracking.Options{}.OmitPayloads,
	"state.store":                       WithMemoryState,
	"state.transport":                   WithState,
	"state.fleet":                       WithoutFleet,
	"state.prefix":                      WithState,
	"databases.url":                     WithOutbox,
	"databases.password_command":        "the field Credentials of database.DB",
	"outbox.database":                   WithOutbox,
	"outbox.enabled":                    WithOutbox,
	"outbox.poll_interval":              WithOutboxPollInterval,
}

func TestGoAndYAMLSettingsGiveTheSameProcess(t *testing.T) {
	const file = "transports: {default: {url: 'redis://localhost'}}\nstate: {store: memory}\nprocesses: {q: {transport: default, queue: q, %s}}"
	options := config.Options{Transports: all.Transports(), LookupEnv: func(string) (string, bool) { return "", false }}
	for keys, queue := range sameSettings {
		cfg, err := config.Parse("consumer.yaml", fmt.Appendf(nil, file, keys), options)
		got := newProcess(queue, "q", drivertest.NewMemory(drivertest.Shape{}).Open(), nil)
		if err != nil || validateQueue(queue, got) != nil {
			t.Errorf("%s: YAML gives %v, Go gives %v", keys, err, validateQueue(queue, got))
			continue
		}
		want := cfg.Process("q")
		got.Traits = want.Traits
		got.Retry, got.Family, got.Options = got.Retry.WithDefaults(), want.Family, want.Options
		got.DeadLetter.Transport = strings.Replace(got.DeadLetter.Transport, deadLetterTransport("q"), "default", 1)
		for field, value := range reflect.ValueOf(*got).Fields() {
			other := reflect.ValueOf(*want).FieldByIndex(field.Index)
			if field.IsExported() && fmt.Sprint(value) != fmt.Sprint(other) {
				t.Errorf("%s: %s differs:\nGo   %+v\nYAML %+v", keys, field.Name, value, other)
			}
		}
	}
}

func TestEveryConfigKeyHasAGoForm(t *testing.T) {
	unused := maps.Clone(otherKeys)
	var check func(path string, key schema.Key, inStruct reflect.Type)
	check = func(path string, key schema.Key, inStruct reflect.Type) {
		if _, listed := otherKeys[path]; listed {
			delete(unused, path)
			return
		}
		if key.Each != nil {
			key.Keys = key.Each.Keys
		}
		section := reflect.TypeOf(sectionStructs[path])
		if inStruct != nil {
			field, found := inStruct.FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, strings.ReplaceAll(key.Name, "_", "")) })
			if found && field.Type.Kind() != reflect.Struct {
				return
			}
			if found {
				section = field.Type
			}
		}
		if len(key.Keys) == 0 && !inSameSettings(path) {
			t.Errorf("the config key %s has no Go form: add one, and list it in sameSettings or otherKeys", path)
		}
		for _, child := range key.Keys {
			check(path+"."+child.Name, child, section)
		}
	}
	for _, key := range config.Keys(all.Transports()) {
		check(key.Name, key, nil)
	}
	for path := range unused {
		t.Errorf("otherKeys lists %s, which is not a config key", path)
	}
}

func inSameSettings(path string) bool {
	query, err := yaml.PathString("$." + path)
	return err == nil && slices.ContainsFunc(slices.Collect(maps.Keys(sameSettings)), func(keys string) bool {
		node, err := query.ReadNode(strings.NewReader("processes: {" + keys + "}"))
		return err == nil && node != nil
	})
}

func TestEveryQueueConfigFieldHasAConfigKey(t *testing.T) {
	covered := map[string]bool{".DriverOptions": true, ".Decoder": true, ".Mapping": true} // see sectionStructs and otherKeys
	var visit func(path string, value reflect.Value)
	visit = func(path string, value reflect.Value) {
		covered[path] = covered[path] || !value.IsZero()
		if value.Kind() == reflect.Struct {
			for field, inner := range value.Fields() {
				visit(path+"."+field.Name, inner)
			}
		}
	}
	for _, queue := range sameSettings {
		visit("", reflect.ValueOf(queue))
	}
	for path, ok := range covered {
		if !ok {
			t.Errorf("sameSettings lacks QueueConfig%s", path)
		}
	}
}
