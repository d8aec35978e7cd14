-- The latest heartbeat of each host. There are at most 1,000.
CREATE TABLE IF NOT EXISTS consumer_hosts (
    id         text COLLATE "C" PRIMARY KEY, -- Differs for every start of a host.
    name       text NOT NULL,                -- The machine's host name.
    seen_at    timestamptz NOT NULL,         -- The time of the heartbeat.
    heartbeat  text NOT NULL,                -- JSON with the host's version, health and processes.
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
);

CREATE INDEX IF NOT EXISTS consumer_hosts_expiry ON consumer_hosts (expires_at, id) WHERE expires_at IS NOT NULL;

-- One row that tells a lost host from an outage of this database.
CREATE TABLE IF NOT EXISTS consumer_fleet_contact (
    name       text COLLATE "C" PRIMARY KEY, -- Always the same.
    called_at  timestamptz NOT NULL,         -- The latest heartbeat, or read of all heartbeats.
    gap_from   timestamptz NOT NULL,         -- The start of the latest period of more than 5 seconds without such a call.
    gap_to     timestamptz NOT NULL,         -- The end of that period.
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
);

-- Pauses and concurrency limits that operators have set for all hosts. There are at most 1,000.
CREATE TABLE IF NOT EXISTS consumer_overrides (
    process    text COLLATE "C" NOT NULL, -- The name of the process.
    setting    text COLLATE "C" NOT NULL, -- paused or concurrency.
    value      bigint NOT NULL,           -- 0 is a reset, which a change deletes after a day.
    changed_at timestamptz NOT NULL,      -- When an operator has set it.
    PRIMARY KEY (process, setting)
);

-- One row that hosts poll. It changes with each change of consumer_overrides.
CREATE TABLE IF NOT EXISTS consumer_override_revision (
    name       text COLLATE "C" PRIMARY KEY, -- Always the same.
    changed_at timestamptz NOT NULL          -- The time of the latest change.
);

-- The jobs that a process has finished in each step of time, at four lengths of a step.
CREATE TABLE IF NOT EXISTS consumer_history (
    process          text COLLATE "C" NOT NULL, -- The name of the process.
    step             interval NOT NULL,         -- The length of the step.
    series           text COLLATE "C" NOT NULL, -- total, or type:NAME.
    starts_at        timestamptz NOT NULL,      -- The start of the step.
    completed        bigint NOT NULL,           -- The jobs that have succeeded.
    discarded        bigint NOT NULL,           -- The jobs that were discarded.
    dead             bigint NOT NULL,           -- The jobs that have died.
    retried          bigint NOT NULL,           -- The attempts that have failed and are retried.
    wait_nanoseconds double precision NOT NULL, -- The sum over the attempts.
    run_nanoseconds  double precision NOT NULL, -- The sum over the attempts.
    histograms       text NOT NULL,             -- Both times, as a list of "BIN:COUNT,".
    named_types      bigint NOT NULL,           -- In the series total: how many types have a row of their own.
    expires_at       timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (process, step, series, starts_at)
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_history_expiry ON consumer_history (expires_at);

-- The highest counts that were sampled from a process's queue in each step. -1 is unknown.
CREATE TABLE IF NOT EXISTS consumer_history_backlog (
    process      text COLLATE "C" NOT NULL, -- The name of the process.
    step         interval NOT NULL,         -- The length of the step.
    starts_at    timestamptz NOT NULL,      -- The start of the step.
    ready        bigint NOT NULL,           -- The jobs that wait for a worker.
    in_flight    bigint NOT NULL,           -- The jobs that workers have.
    delayed      bigint NOT NULL,           -- The jobs that are not due.
    dead_letters bigint NOT NULL,           -- The dead letters.
    expires_at   timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (process, step, starts_at)
) WITH (fillfactor = 70);

CREATE INDEX IF NOT EXISTS consumer_history_backlog_expiry ON consumer_history_backlog (expires_at);

-- When a host last took its turn to sample a process's backlog.
CREATE TABLE IF NOT EXISTS consumer_history_samplers (
    process    text COLLATE "C" PRIMARY KEY, -- The name of the process.
    claimed_at timestamptz NOT NULL,         -- The start of the turn.
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
) WITH (fillfactor = 50);

-- The latest write of each OS process to consumer_history, so that a repeated write counts once.
-- A process has at most 2,000 writers.
CREATE TABLE IF NOT EXISTS consumer_history_writers (
    process    text COLLATE "C" NOT NULL, -- The name of the process.
    writer     text COLLATE "C" NOT NULL, -- Identifies the OS process.
    sequence   bigint NOT NULL,           -- The number of its latest write.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (process, writer)
) WITH (fillfactor = 70);

CREATE INDEX IF NOT EXISTS consumer_history_writers_expiry ON consumer_history_writers (expires_at);
