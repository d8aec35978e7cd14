-- Waiting and running jobs. A producer sets queue and body, and may set due_at and priority.
-- A claim changes only owner and claim. It needs no new index entry, as long as the page has room and
-- no index mentions these two columns.
CREATE TABLE IF NOT EXISTS consumer_jobs (
    id       bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, -- Identifies the row, not the job.
    due_at   timestamptz NOT NULL DEFAULT clock_timestamp(), -- No worker takes it earlier.
    owner    bigint,                               -- The id of a lease. It is NULL while the job waits, and 0 while a host holds it back.
    claim    bigint,                               -- Identifies the latest delivery.
    crashes  integer NOT NULL DEFAULT 0,           -- The workers that crashed while they held this attempt.
    priority smallint NOT NULL DEFAULT 0 CHECK (priority BETWEEN -1 AND 3), -- 3 critical, 2 high, 1 medium, 0 normal, -1 low.
    direct   boolean NOT NULL DEFAULT true,        -- False once the transport has written the body.
    reviewed boolean NOT NULL DEFAULT false,       -- Unique keys, debounce and tracking are applied.
    held     boolean NOT NULL DEFAULT false,       -- It may have such a key, so it waits for its review.
    finished boolean NOT NULL DEFAULT false,       -- Its handler has committed, and only the acknowledgement is left.
    work_key bytea,                                -- In a finished job: a hash of its idempotency key or workflow step.
    queue    text COLLATE "C" NOT NULL,            -- The queue of a process, not its name.
    body     bytea NOT NULL                        -- The envelope, or another program's message. Read it with convert_from(body, 'UTF8').
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 10000);

-- The condition holds for every row. It keeps a plan that was made for an empty table from scanning
-- this index for an id.
CREATE INDEX IF NOT EXISTS consumer_jobs_order ON consumer_jobs (queue, priority, due_at, id) WHERE queue IS NOT NULL;

-- Transactions that send NOTIFY commit one at a time. The lock, which nobody waits for,
-- lets only one open transaction send it. Workers find the other rows by polling.
CREATE OR REPLACE FUNCTION consumer_jobs_notify() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended('consumer_jobs_notify', TG_RELID::bigint)) THEN
        PERFORM pg_notify('consumer_jobs', left(NEW.queue, 1000));
    END IF;
    RETURN NEW;
END
$$;

-- If this migration is repeated, the trigger may be the deferred one of 017, which cannot be replaced.
DROP TRIGGER IF EXISTS consumer_jobs_notify ON consumer_jobs;

CREATE OR REPLACE TRIGGER consumer_jobs_notify BEFORE INSERT ON consumer_jobs
    FOR EACH ROW EXECUTE FUNCTION consumer_jobs_notify();

-- Takes the priority of a row that has none from meta.priority, which is a name or a number.
CREATE OR REPLACE FUNCTION consumer_jobs_priority() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    level text;
BEGIN
    level := replace(convert_from(NEW.body, 'UTF8'), E'\\u0000', E'\\u0020')::json #>> '{meta,priority}';
    NEW.priority := CASE
        WHEN level = 'critical' THEN 3
        WHEN level = 'high' THEN 2
        WHEN level = 'medium' THEN 1
        WHEN level = 'low' THEN -1
        WHEN level IS NULL OR level !~ '^-?[0-9]' THEN 0
        WHEN level::numeric <= -12.5 THEN 3
        WHEN level::numeric <= -7.5 THEN 2
        WHEN level::numeric <= -2.5 THEN 1
        WHEN level::numeric <= 5 THEN 0
        ELSE -1 END;
    RETURN NEW;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN -- a worker decides what becomes of such a body
    RETURN NEW;
END
$$;

CREATE OR REPLACE TRIGGER consumer_jobs_priority BEFORE INSERT ON consumer_jobs
    FOR EACH ROW WHEN (NEW.direct AND NEW.priority = 0 AND position('"priority"'::bytea IN NEW.body) > 0)
    EXECUTE FUNCTION consumer_jobs_priority();

CREATE INDEX IF NOT EXISTS consumer_jobs_review ON consumer_jobs (queue, held, id) WHERE NOT reviewed;

CREATE OR REPLACE FUNCTION consumer_jobs_hold() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.held := true;
    NEW.owner := 0;
    RETURN NEW;
END
$$;

CREATE OR REPLACE TRIGGER consumer_jobs_hold BEFORE INSERT ON consumer_jobs
    FOR EACH ROW WHEN (NOT NEW.reviewed AND position('"uniqueKey"'::bytea IN NEW.body) + position('"debounceKey"'::bytea IN NEW.body) > 0)
    EXECUTE FUNCTION consumer_jobs_hold();

-- The state store learns of a commit only afterwards. Until then, no other job with the key may commit.
CREATE UNIQUE INDEX IF NOT EXISTS consumer_jobs_work_key ON consumer_jobs (work_key) WHERE work_key IS NOT NULL;

-- Marks a running job in its handler's transaction. The error keeps that from committing a second run.
-- A scan of the table would make all serializable transactions that finish jobs conflict.
CREATE OR REPLACE FUNCTION consumer_finish_job(jobs regclass, id bigint, claim bigint, work_key bytea) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    marked bigint;
BEGIN
    EXECUTE format('UPDATE %s SET finished = true, work_key = $3 WHERE id = $1 AND claim = $2 AND owner <> 0 AND NOT finished', jobs)
        USING id, claim, nullif(work_key, '');
    GET DIAGNOSTICS marked = ROW_COUNT;
    IF marked = 0 THEN
        RAISE EXCEPTION 'the job is finished already, or this worker has lost it' USING ERRCODE = 'object_not_in_prerequisite_state';
    END IF;
END
$$;

-- One row for each running process, and for each replay or review. Other workers delete an expired
-- lease, and requeue the jobs whose owner has none.
CREATE TABLE IF NOT EXISTS consumer_leases (
    id          bigint PRIMARY KEY,             -- Random for a process. Negative for a replay or a review.
    queue       text COLLATE "C" NOT NULL,      -- The queue of a process, not its name.
    holder      text NOT NULL,                  -- The process, replica, host and pid.
    duration    interval NOT NULL,              -- How long each renewal lasts.
    expires_at  timestamptz NOT NULL,           -- The holder counts as crashed from then on.
    closed      boolean NOT NULL DEFAULT false, -- The holder has given up its jobs, and has not crashed.
    lost_claims bigint[] NOT NULL DEFAULT '{}'  -- The claims whose reply did not reach the holder.
) WITH (fillfactor = 50);

-- No worker takes jobs from these queues.
CREATE TABLE IF NOT EXISTS consumer_paused_queues (
    queue     text COLLATE "C" PRIMARY KEY,      -- The queue of a process, not its name.
    paused_at timestamptz NOT NULL DEFAULT now() -- The start of the pause.
);

-- Jobs that will not be retried. They stay until they are replayed or purged, or exceed dead_letter.max_len.
CREATE TABLE IF NOT EXISTS consumer_dead_jobs (
    id       bigint GENERATED ALWAYS AS IDENTITY, -- Orders the dead letters.
    died_at  timestamptz NOT NULL DEFAULT now(),  -- When it was stored.
    job_row  bigint NOT NULL,                     -- The id of its row in consumer_jobs, or 0 if it was moved here.
    claim    bigint NOT NULL,                     -- The claim of that row.
    queue    text COLLATE "C" NOT NULL,           -- The queue of a process, not its name.
    job_id   text NOT NULL,                       -- The id in its envelope.
    job_type text NOT NULL,                       -- The type in its envelope.
    reason   text NOT NULL,                       -- Why it is not retried.
    error    text NOT NULL,                       -- The error of its last attempt.
    record   bytea NOT NULL,                      -- The whole dead letter as JSON. Read it with convert_from(record, 'UTF8').
    PRIMARY KEY (queue, id)
);

CREATE INDEX IF NOT EXISTS consumer_dead_jobs_job_row ON consumer_dead_jobs (job_row);
