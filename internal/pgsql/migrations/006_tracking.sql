-- One row for each tracked job. An id that was published to several processes has one for each.
-- Read these tables freely, but change jobs only through consumer: the column entry is the source of
-- the others, and the counts are kept beside it.
CREATE TABLE IF NOT EXISTS consumer_tracking_jobs (
    id           text COLLATE "C" NOT NULL, -- cut and hashed above 300 bytes; see long_id
    slot         integer NOT NULL,          -- tells apart the rows of one id
    seq          bigint NOT NULL,           -- the numeric id, in the order of recording
    removed      boolean NOT NULL,          -- the job is gone, and has no process, type or state; its row soon follows
    process      text COLLATE "C" NOT NULL,
    type         text COLLATE "C" NOT NULL,
    state        text COLLATE "C" NOT NULL, -- inactive, delayed, active, failed, complete, dead or discarded
    attempt      bigint NOT NULL,           -- 0 before the first
    max_attempts bigint NOT NULL,
    error        text,
    reason       text,
    created_at   timestamptz,
    run_at       timestamptz,               -- the end of its latest delay
    started_at   timestamptz,
    finished_at  timestamptz,
    updated_at   timestamptz,
    job          text,                      -- JSON with the payload and meta
    long_id      text,                      -- the whole id, if the column id has a part
    -- Slot 0 has the following for all rows of its id.
    version      bigint NOT NULL,           -- differs after each write
    entry        bytea,                     -- the history, progress and result, in consumer's own format
    seq_offsets  bytea,                     -- where entry lacks the numbers that its write has assigned
    first_seq    bigint,                    -- the first of those numbers
    marker       bytea,                     -- the cancellations that workers look up
    due_at       timestamptz,               -- the end of a delay, of a worker's lease, or of a removed row
    PRIMARY KEY (id, slot)
) WITH (autovacuum_vacuum_scale_factor = 0.05);

-- Each list query repeats the condition of one of the next two indexes. So the planner cannot take
-- the other one, whatever its statistics say.
CREATE INDEX IF NOT EXISTS consumer_tracking_jobs_seq ON consumer_tracking_jobs (seq) WHERE NOT removed;

-- A list of one type passes over the others within this index. An index of its own would slow every write.
CREATE INDEX IF NOT EXISTS consumer_tracking_jobs_state ON consumer_tracking_jobs (process, state, seq, type) WHERE state <> '';

CREATE INDEX IF NOT EXISTS consumer_tracking_jobs_marker ON consumer_tracking_jobs (id) WHERE marker IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_tracking_jobs_due ON consumer_tracking_jobs (due_at) WHERE due_at IS NOT NULL;

-- The last 1,000 lines of each job's log.
CREATE TABLE IF NOT EXISTS consumer_tracking_logs (
    id        text COLLATE "C" NOT NULL,
    slot      integer NOT NULL,
    line      bigint NOT NULL,
    logged_at timestamptz,
    attempt   bigint NOT NULL,
    text      text NOT NULL,
    PRIMARY KEY (id, slot, line)
);

-- One row for each batch of changes, in the order of their commits. About 2,000 rows or 20,000 events
-- are kept. The newest row has the counters, so never delete it.
CREATE TABLE IF NOT EXISTS consumer_tracking_writes (
    position      bigint PRIMARY KEY, -- Unix microseconds
    number        bigint NOT NULL,    -- this and the next three are totals since the first write
    last_seq      bigint NOT NULL,
    event_count   bigint NOT NULL,
    worked_micros bigint NOT NULL,
    processes     text[] NOT NULL,    -- this and the next three list the changes to the counts
    types         text[] NOT NULL,
    states        text[] NOT NULL,
    deltas        bigint[] NOT NULL,
    events        bytea NOT NULL
);

-- Events are gone within seconds on a busy server, so compression would not pay.
ALTER TABLE consumer_tracking_writes ALTER events SET STORAGE EXTERNAL;

-- The numbers of jobs, without the changes of the writes after consumer_tracking_compaction.counted_to.
CREATE TABLE IF NOT EXISTS consumer_tracking_counts (
    process text COLLATE "C" NOT NULL,
    type    text COLLATE "C" NOT NULL,
    state   text COLLATE "C" NOT NULL,
    jobs    bigint NOT NULL,
    PRIMARY KEY (process, type, state)
) WITH (fillfactor = 50);

-- One row with two positions in consumer_tracking_writes.
CREATE TABLE IF NOT EXISTS consumer_tracking_compaction (
    only_row   boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    counted_to bigint NOT NULL,
    deleted_to bigint NOT NULL
);

-- Messages of cancelled jobs that are still at the broker. Queue sizes leave them out.
CREATE TABLE IF NOT EXISTS consumer_tracking_stale (
    process text COLLATE "C" NOT NULL,
    name    text COLLATE "C" NOT NULL,
    due_at  timestamptz NOT NULL,
    PRIMARY KEY (name, process)
);

-- The condition is always true. It keeps lookups by name on the primary key.
CREATE INDEX IF NOT EXISTS consumer_tracking_stale_due ON consumer_tracking_stale (process, due_at) WHERE isfinite(due_at);

-- The fields of tracking.index. One that no program has named for a day is deleted with its terms.
CREATE TABLE IF NOT EXISTS consumer_tracking_fields (
    field   text COLLATE "C" PRIMARY KEY,
    build   text NOT NULL,   -- identifies the latest build; empty while the field is being deleted
    below   bigint NOT NULL, -- jobs with a lower seq may lack their term; 0 once the index is built
    used_at timestamptz NOT NULL
);

-- The value that each job has in each of those fields.
CREATE TABLE IF NOT EXISTS consumer_tracking_terms (
    seq   bigint NOT NULL,
    field text COLLATE "C" NOT NULL,
    term  bigint NOT NULL, -- a hash; 1 if the value is not stored, -1 if it has not been read yet
    key   text NOT NULL,   -- the job's id, followed by its slot unless that is 0
    PRIMARY KEY (seq, field)
);

-- The condition is always true. It keeps lookups by seq on the primary key.
CREATE INDEX IF NOT EXISTS consumer_tracking_terms_term ON consumer_tracking_terms (field, term, seq) WHERE term <> 0;
