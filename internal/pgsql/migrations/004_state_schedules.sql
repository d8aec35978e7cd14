-- How far the schedules of the config have come, and when a host last ran them.
CREATE TABLE IF NOT EXISTS consumer_schedule_positions (
    key        text COLLATE "C" PRIMARY KEY, -- schedule:NAME:HASH for one timing, also with :skipped or :heartbeat.
    at         timestamptz,                  -- The time that it has reached.
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
) WITH (fillfactor = 50);

CREATE INDEX IF NOT EXISTS consumer_schedule_positions_expiry ON consumer_schedule_positions (expires_at);

-- The schedules of the config that an operator has paused.
CREATE TABLE IF NOT EXISTS consumer_schedule_pauses (
    name       text COLLATE "C" PRIMARY KEY, -- The name of the schedule.
    paused     boolean NOT NULL,             -- False after a resume.
    resumed_at timestamptz,                  -- No tick up to this time is published.
    expires_at timestamptz                   -- The row counts as deleted from then on. It is NULL during the pause.
);

CREATE INDEX IF NOT EXISTS consumer_schedule_pauses_expiry ON consumer_schedule_pauses (expires_at);

-- Run-time schedules, of which there are at most 100,000. Each has a row here and in the next two tables until it is deleted.
CREATE TABLE IF NOT EXISTS consumer_schedules (
    name    text COLLATE "C" PRIMARY KEY, -- The name of the schedule.
    number  bigint NOT NULL,              -- In the order of creation.
    summary text NOT NULL                 -- JSON with its timing, process, job type and pause.
);

CREATE INDEX IF NOT EXISTS consumer_schedules_number ON consumer_schedules (number, name);

-- What the jobs of each run-time schedule carry.
CREATE TABLE IF NOT EXISTS consumer_schedule_contents (
    name    text COLLATE "C" PRIMARY KEY, -- As in consumer_schedules.
    content text NOT NULL                 -- JSON with the payload and the meta of its jobs.
);

-- How far each run-time schedule has come.
CREATE TABLE IF NOT EXISTS consumer_schedule_progress (
    name        text COLLATE "C" PRIMARY KEY, -- As in consumer_schedules.
    revision    text NOT NULL,                -- New after each change of the definition.
    lane        text COLLATE "C" NOT NULL,    -- As in consumer_schedule_lanes. It is empty during a pause.
    position    timestamptz,                  -- No tick up to this time is left to publish.
    last_run_at timestamptz,                  -- The latest tick that was published.
    due_at      timestamptz,                  -- When to look at it: its next tick, or the end of its lease.
    lease_owner text NOT NULL,                -- The host that is publishing its ticks.
    error       text NOT NULL                 -- The error of the latest attempt to publish.
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_schedule_progress_due ON consumer_schedule_progress (lane, due_at, name) WHERE due_at IS NOT NULL;

-- A lane is a queue that has active run-time schedules. There are at most 1,000.
CREATE TABLE IF NOT EXISTS consumer_schedule_lanes (
    lane   text COLLATE "C" PRIMARY KEY, -- The process, the queue and the kind of broker.
    due_at timestamptz,                  -- None of its schedules is due earlier.
    clock  timestamptz                   -- The latest time in use, which shows that the clock has gone back.
) WITH (fillfactor = 50);

-- One row while there are run-time schedules.
CREATE TABLE IF NOT EXISTS consumer_schedule_catalog (
    id          bigint PRIMARY KEY, -- Always the same.
    schedules   bigint NOT NULL,    -- How many there are.
    last_number bigint NOT NULL,    -- The latest value of consumer_schedules.number.
    clock       timestamptz         -- As for a lane, from changes and from lanes that are gone.
);

-- The latest failure of each schedule.
CREATE TABLE IF NOT EXISTS consumer_schedule_failures (
    kind       text COLLATE "C" NOT NULL, -- tick (not published) or job (dead).
    name       text COLLATE "C" NOT NULL, -- The name of the schedule.
    cause      text NOT NULL,             -- The error.
    failed_at  timestamptz,               -- The time of the failure.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (kind, name)
);

CREATE INDEX IF NOT EXISTS consumer_schedule_failures_latest ON consumer_schedule_failures (kind, failed_at, name) WHERE failed_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_schedule_failures_expiry ON consumer_schedule_failures (expires_at);
