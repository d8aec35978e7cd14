-- Idempotency keys, unique keys, and the leases of debounced jobs and of schedules.
CREATE TABLE IF NOT EXISTS consumer_keys (
    key        text COLLATE "C" PRIMARY KEY, -- The feature, the process and the hash of the job's key.
    done       boolean NOT NULL,             -- False while it is leased to its owner.
    owner      text NOT NULL,                -- Identifies the delivery or the publish that has it.
    job_id     text NOT NULL,                -- The job that has marked it done.
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_keys_expiry ON consumer_keys (expires_at);

-- The unique keys that are taken until their jobs finish. Hosts free those whose jobs are gone.
CREATE TABLE IF NOT EXISTS consumer_unique_jobs (
    process text COLLATE "C" NOT NULL, -- The name of the process.
    owner   text COLLATE "C" NOT NULL, -- As in consumer_keys.
    key     text COLLATE "C" NOT NULL, -- As in consumer_keys.
    job_id  text NOT NULL,             -- The job that has the key.
    due_at  timestamptz,               -- When that job is due.
    PRIMARY KEY (process, owner, key)
);

CREATE INDEX IF NOT EXISTS consumer_unique_jobs_due ON consumer_unique_jobs (process, due_at, owner, key) WHERE due_at IS NOT NULL;

-- The bursts of debounced jobs. Each number is that of a job, and is the Unix microsecond of its publish.
CREATE TABLE IF NOT EXISTS consumer_debounce (
    key        text COLLATE "C" PRIMARY KEY, -- The process and the hash of the job's key.
    issued     bigint NOT NULL,              -- The latest number that a publisher has got.
    latest     bigint NOT NULL,              -- The latest job that the broker is known to have.
    latest_id  text NOT NULL,                -- The id of that job.
    publish    bigint NOT NULL,              -- The hash of that job's publishId.
    first      bigint NOT NULL,              -- The first job of the current burst.
    ran        bigint NOT NULL,              -- The latest job that has started.
    succeeded  bigint NOT NULL,              -- The latest job that has succeeded.
    older      bigint NOT NULL,              -- The second-last job that has ended a burst at its maximum wait.
    newer      bigint NOT NULL,              -- The last job that has ended a burst at its maximum wait.
    due_at     timestamptz,                  -- When the latest job is due.
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
);

CREATE INDEX IF NOT EXISTS consumer_debounce_expiry ON consumer_debounce (expires_at);

-- One bucket for each key of a rate limit. It changes often and expires soon. Without an index on
-- expires_at, an update stays in its page.
CREATE TABLE IF NOT EXISTS consumer_rate_limits (
    key            text COLLATE "C" PRIMARY KEY, -- The process and the hash of the job's key.
    next_start_us  double precision NOT NULL,    -- The next start at an even pace, in Unix microseconds.
    next_return_us double precision NOT NULL,    -- When the next postponed job is to return, in Unix microseconds.
    expires_at     timestamptz NOT NULL          -- The row counts as deleted from then on.
) WITH (fillfactor = 50);

-- The places of each key of a concurrency limit.
CREATE TABLE IF NOT EXISTS consumer_concurrency_limits (
    key             text COLLATE "C" PRIMARY KEY, -- The process and the hash of the job's key.
    holders         text NOT NULL,                -- JSON with the running and waiting jobs of each worker.
    run_time        interval NOT NULL,            -- A moving average of its jobs.
    freed_at        timestamptz,                  -- When a place last became free.
    full_since      timestamptz,                  -- Since when all places are taken.
    refused_at      timestamptz,                  -- When a job last got no place.
    next_return     timestamptz,                  -- When the next postponed job is to return.
    return_interval interval NOT NULL,            -- The time between two such returns.
    expires_at      timestamptz NOT NULL          -- The row counts as deleted from then on.
) WITH (fillfactor = 50);

-- The keys of a concurrency limit with the most running and waiting jobs.
CREATE TABLE IF NOT EXISTS consumer_busiest_keys (
    process    text COLLATE "C" NOT NULL, -- The name of the process.
    key        text COLLATE "C" NOT NULL, -- As in consumer_concurrency_limits.
    value      text NOT NULL,             -- The key as the jobs have it.
    load       bigint NOT NULL,           -- Its running and waiting jobs.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (process, key)
) WITH (fillfactor = 50);

-- The circuit breakers that are open, or were recently.
CREATE TABLE IF NOT EXISTS consumer_breakers (
    process    text COLLATE "C" NOT NULL, -- The name of the process.
    key_by     text COLLATE "C" NOT NULL, -- The setting circuit_breaker.by.
    key_hash   text COLLATE "C" NOT NULL, -- The hash of the key.
    key        text NOT NULL,             -- The key as the jobs have it.
    record     text NOT NULL,             -- JSON with the state, cause and times.
    changed_at timestamptz,               -- Hosts poll for later changes.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (process, key_by, key_hash)
);

CREATE INDEX IF NOT EXISTS consumer_breakers_change ON consumer_breakers (process, key_by, changed_at, key_hash) WHERE changed_at IS NOT NULL;

-- The audit trail: who has changed what.
CREATE TABLE IF NOT EXISTS consumer_audit (
    list       text COLLATE "C" NOT NULL, -- A kind of entries. Each has its own limit.
    id         text COLLATE "C" NOT NULL, -- Identifies the entry.
    entry      text NOT NULL,             -- JSON.
    written_at timestamptz,               -- Orders the entries.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (list, id)
);

CREATE INDEX IF NOT EXISTS consumer_audit_time ON consumer_audit (list, written_at, id) WHERE written_at IS NOT NULL;
