package config_test

import (
	"testing"
)

func TestKeysOfEveryTransportLoadInOneFile(t *testing.T) {
	t.Parallel()
	mustLoad(t, `
transports:
  redis: {url: "redis://127.0.0.1:6379/0"}
  secure: {url: "rediss://127.0.0.1:6379/0", tls: {ca: ca.pem, cert: c.pem, key: k.pem, server_name: redis, insecure: false}}
  sentinel: {url: "redis+sentinel://h1,h2/?master=m"}
  cluster: {url: "redis+cluster://h1,h2"}
  rabbit: {url: "amqp://guest:guest@127.0.0.1:5672/", management: "http://127.0.0.1:15672"}
  rabbits: {url: "amqps://guest:guest@h1:5672,h2:5672/"}
  kafka: {url: "kafka://127.0.0.1:9092"}
  kafkas: {url: "kafka+tls://user:pass@h1,h2?sasl=scram-sha-512"}
  dev: {url: "embedded://redis"}
  devk: {url: "embedded://kafka"}
defaults:
  concurrency: 16
  handler_timeout: 120s
  shutdown_timeout: 25s
  max_crashes: 5
  retry: {type: exponential, max_attempts: 5, base_delay: 1s, multiplier: 2.0, max_delay: 5m, jitter: 0.2}
  dead_letter: {driver: auto, max_len: 0, on_full: stop}
processes:
  job-redis:
    transport: redis
    queue: orders
    types: ["order.*"]
    concurrency: 32
    priority: none
    ordering: none
    enabled: true
    replicas: 1
    isolation: os
    default_job_type: x
    format: job
    max_size: 1000
    max_defers: 1000
    max_stuck: 16
    unregistered: dead
    retry_types: {"order.*": {max_attempts: 1}}
    log_success: false
    accept: [delay, priority, order, retention]
    recycle: {jobs: 1, memory: 1GiB, after: 1h}
    restart: {initial: 1s, max: 1m, limit: 5}
    memory_limit: 1GiB
    dead_letter: {driver: redis_list, transport: redis}
    redis: {prefix: dq, key_style: hashtag, lease: 15s, delay_poll: 1s, wait_replicas: 0, keys: {ready: a, priority: b, delay: c, dead: d}, sweep: 1s, block: 1s, pool: 10}
  job-amqp:
    transport: rabbit
    queue: orders
    delay_tiers: [10s, 1m, 10m, 1h, 24h]
    amqp: {queue_type: quorum, declare: auto, delay: tiers, prefetch: 0, exchange: e, routing_key: k, arguments: {x-max-length: 10}, dead_exchange: e, dead_routing_key: k, dead_queue: q, delay_queue: d}
  job-kafka:
    transport: kafka
    queue: orders
    ordering: key
    kafka: {group: job-kafka, start: earliest, retry_order: strict, declare: auto, partitions: 4, replication: 1, window: 100, protocol: next, mode: group, static_id: a, session_timeout: 45s, rebalance_timeout: 60s}
handlers:
  order.paid.notify: {http: {url: "http://127.0.0.1:8080/jobs", timeout: 10s}}
  order.export: {exec: {command: ["./export.sh"]}}
  "demo.*": {log: {}}
admin: {listen: "127.0.0.1:9090", token: "${CONSUMER_TOKEN:-}"}
tracking: {transport: redis, retention: 24h}
`, nil)
}
