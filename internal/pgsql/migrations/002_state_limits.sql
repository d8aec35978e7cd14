-- Idempotency keys, unique keys, and the leases of debounced jobs and of schedules.
CREATE TABLE IF NOT EXISTS consumer_keys (
    key        text COLLATE "C" PRIMARY KEY, -- feature, process and the hash of the job's key
    done       boolean NOT NULL,             -- false while it is leased to its owner
    owner      text NOT NULL,
    job_id     text NOT NULL,                -- of the job that marked it done
    expires_at timestamptz NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_keys_expiry ON consumer_keys (expires_at);
