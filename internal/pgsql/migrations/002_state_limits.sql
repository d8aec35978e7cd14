-- Idempotency keys, unique keys, and the leases of debounced jobs and of schedules.
CREATE TABLE IF NOT EXISTS consumer_keys (
    key        text COLLATE "C" PRIMARY KEY, -- feature, process and the hash of the job's key
    done       boolean NOT NULL,             -- false while it is leased to its owner
    owner      text NOT NULL,
    job_id     text NOT NULL,                -- of the job that marked it done
    expires_at timestamptz NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_keys_expiry ON consumer_keys (expires_at);

-- The unique keys that are taken until their jobs finish. Hosts free those whose jobs are gone.
CREATE TABLE IF NOT EXISTS consumer_unique_jobs (
    process text COLLATE "C" NOT NULL,
    owner   text COLLATE "C" NOT NULL,
    key     text COLLATE "C" NOT NULL, -- in consumer_keys
    job_id  text NOT NULL,
    due_at  timestamptz,
    PRIMARY KEY (process, owner, key)
);

CREATE INDEX IF NOT EXISTS consumer_unique_jobs_due ON consumer_unique_jobs (process, due_at, owner, key) WHERE due_at IS NOT NULL;

-- The bursts of debounced jobs. Each number is that of a job, and is the Unix microsecond of its publish.
CREATE TABLE IF NOT EXISTS consumer_debounce (
    key        text COLLATE "C" PRIMARY KEY,
    issued     bigint NOT NULL, -- to a publisher
    latest     bigint NOT NULL, -- that the broker is known to have
    latest_id  text NOT NULL,
    publish    bigint NOT NULL, -- the hash of that job's publishId
    first      bigint NOT NULL, -- of the current burst
    ran        bigint NOT NULL,
    succeeded  bigint NOT NULL,
    older      bigint NOT NULL, -- older and newer ended a burst at its maximum wait
    newer      bigint NOT NULL,
    due_at     timestamptz,
    expires_at timestamptz NOT NULL
);

CREATE INDEX IF NOT EXISTS consumer_debounce_expiry ON consumer_debounce (expires_at);

-- The rows of the next tables change often and expire soon. Without an index on expires_at, an update
-- stays in its page.
CREATE TABLE IF NOT EXISTS consumer_rate_limits (
    key            text COLLATE "C" PRIMARY KEY,
    next_start_us  double precision NOT NULL, -- Unix microseconds
    next_return_us double precision NOT NULL, -- of a postponed job
    expires_at     timestamptz NOT NULL
) WITH (fillfactor = 50);

CREATE TABLE IF NOT EXISTS consumer_concurrency_limits (
    key             text COLLATE "C" PRIMARY KEY,
    holders         text NOT NULL,     -- JSON: the running and waiting jobs of each worker
    run_time        interval NOT NULL, -- a moving average
    freed_at        timestamptz,
    full_since      timestamptz,
    refused_at      timestamptz,
    next_return     timestamptz,       -- of a postponed job
    return_interval interval NOT NULL,
    expires_at      timestamptz NOT NULL
) WITH (fillfactor = 50);

CREATE TABLE IF NOT EXISTS consumer_busiest_keys (
    process    text COLLATE "C" NOT NULL,
    key        text COLLATE "C" NOT NULL, -- in consumer_concurrency_limits
    value      text NOT NULL,             -- as the jobs have it
    load       bigint NOT NULL,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (process, key)
) WITH (fillfactor = 50);

-- What each worker says about the jobs that a limit or a circuit breaker holds back.
CREATE TABLE IF NOT EXISTS consumer_waiting_reports (
    process    text COLLATE "C" NOT NULL,
    owner      text COLLATE "C" NOT NULL,
    report     text NOT NULL, -- JSON
    written_at timestamptz NOT NULL,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (process, owner)
) WITH (fillfactor = 50);

CREATE TABLE IF NOT EXISTS consumer_breakers (
    process    text COLLATE "C" NOT NULL,
    key_by     text COLLATE "C" NOT NULL, -- the setting circuit_breaker.by
    key_hash   text COLLATE "C" NOT NULL,
    key        text NOT NULL,
    record     text NOT NULL,             -- JSON: state, cause and times
    changed_at timestamptz,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (process, key_by, key_hash)
);

CREATE INDEX IF NOT EXISTS consumer_breakers_change ON consumer_breakers (process, key_by, changed_at, key_hash) WHERE changed_at IS NOT NULL;

CREATE TABLE IF NOT EXISTS consumer_audit (
    list       text COLLATE "C" NOT NULL, -- each has its own limit
    id         text COLLATE "C" NOT NULL,
    entry      text NOT NULL,             -- JSON
    written_at timestamptz,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (list, id)
);

CREATE INDEX IF NOT EXISTS consumer_audit_time ON consumer_audit (list, written_at, id) WHERE written_at IS NOT NULL;
