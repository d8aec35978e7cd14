processes:
  first:
    transport: pg
    queue: first
    postgres: {lease: 5s}
    dead_letter: {driver: sql, database: main}
    accept: [priority]
    max_crashes: 20
    shutdown_timeout: 1s
    concurrency: 8
    ordering: none
    retry: {type: fixed, max_attempts: 3, base_delay: 700ms, jitter: 0}
    retry_order: relaxed
    priority: levels
    fair_by: meta.tenantId
    format: raw
    mapping: {type: body.kind, id: body.id, payload: body.data, meta: {tenantId: body.with.tenantId, partitionKey: body.with.partitionKey, idempotencyKey: body.with.idempotencyKey, deadline: body.with.deadline, dueAt: body.with.dueAt}}
    idempotency: {ttl: 24h}
    rate_limit: {limit: 10, burst: 2, by: meta.tenantId}
    concurrency_limit: {limit: 2, by: meta.tenantId}
transports:
  pg: {url: "postgres://test@127.0.0.1:40919/postgres?sslmode=disable&search_path=test1"}
  records: {url: "postgres://test@127.0.0.1:42935/postgres?sslmode=disable&search_path=test1"}
  keys: {url: "postgres://test@127.0.0.1:32903/postgres?sslmode=disable&search_path=test1"}
tracking: {transport: pg}
state: {transport: pg}
databases: {main: {url: "postgres://test@127.0.0.1:22356/postgres?sslmode=disable&search_path=test7"}}

handlers: {pooled: {worker: {command: ["/tmp/flake-comb.test", "resident-worker", "/tmp/TestRealBrokersPostgreSQLfairseed=116398131600/003/reports"], count: 2}}}
