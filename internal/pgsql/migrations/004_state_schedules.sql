-- How far the schedules of the config have come, and when a host last ran them.
CREATE TABLE IF NOT EXISTS consumer_schedule_positions (
    key        text COLLATE "C" PRIMARY KEY, -- schedule:NAME:HASH for one timing, also with :skipped or :heartbeat
    at         timestamptz,
    expires_at timestamptz NOT NULL
) WITH (fillfactor = 50);

CREATE INDEX IF NOT EXISTS consumer_schedule_positions_expiry ON consumer_schedule_positions (expires_at);

-- The schedules of the config that an operator has paused.
CREATE TABLE IF NOT EXISTS consumer_schedule_pauses (
    name       text COLLATE "C" PRIMARY KEY,
    paused     boolean NOT NULL,
    resumed_at timestamptz, -- no tick up to this time is published
    expires_at timestamptz  -- NULL while it is paused
);

CREATE INDEX IF NOT EXISTS consumer_schedule_pauses_expiry ON consumer_schedule_pauses (expires_at);

-- Run-time schedules, of which there are at most 100,000. Each has a row here and in the next two tables until it is deleted.
CREATE TABLE IF NOT EXISTS consumer_schedules (
    name    text COLLATE "C" PRIMARY KEY,
    number  bigint NOT NULL, -- in the order of creation
    summary text NOT NULL    -- JSON with its timing, process, job type and pause
);

CREATE INDEX IF NOT EXISTS consumer_schedules_number ON consumer_schedules (number, name);

CREATE TABLE IF NOT EXISTS consumer_schedule_contents (
    name    text COLLATE "C" PRIMARY KEY,
    content text NOT NULL -- JSON with the payload and the meta of its jobs
);

CREATE TABLE IF NOT EXISTS consumer_schedule_progress (
    name        text COLLATE "C" PRIMARY KEY,
    revision    text NOT NULL,             -- new after each change of the definition
    lane        text COLLATE "C" NOT NULL, -- empty while it is paused
    position    timestamptz,               -- no tick up to this time is left to publish
    last_run_at timestamptz,
    due_at      timestamptz,               -- when to look at it: its next tick, or the end of its lease
    lease_owner text NOT NULL,
    error       text NOT NULL              -- of the latest attempt to publish
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_schedule_progress_due ON consumer_schedule_progress (lane, due_at, name) WHERE due_at IS NOT NULL;

-- A lane is a queue that has active run-time schedules. There are at most 1,000.
CREATE TABLE IF NOT EXISTS consumer_schedule_lanes (
    lane   text COLLATE "C" PRIMARY KEY, -- the process, the queue and the kind of broker
    due_at timestamptz,                  -- none of its schedules is due earlier
    clock  timestamptz                   -- the latest time in use, which shows that the clock has gone back
) WITH (fillfactor = 50);

-- One row while there are run-time schedules.
CREATE TABLE IF NOT EXISTS consumer_schedule_catalog (
    id          bigint PRIMARY KEY,
    schedules   bigint NOT NULL,
    last_number bigint NOT NULL,
    clock       timestamptz -- as for a lane, from changes and from lanes that are gone
);

-- The latest failure of each schedule.
CREATE TABLE IF NOT EXISTS consumer_schedule_failures (
    kind       text COLLATE "C" NOT NULL, -- tick (not published) or job (dead)
    name       text COLLATE "C" NOT NULL,
    cause      text NOT NULL,
    failed_at  timestamptz,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (kind, name)
);

CREATE INDEX IF NOT EXISTS consumer_schedule_failures_latest ON consumer_schedule_failures (kind, failed_at, name) WHERE failed_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_schedule_failures_expiry ON consumer_schedule_failures (expires_at);
