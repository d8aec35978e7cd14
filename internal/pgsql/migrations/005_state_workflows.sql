-- One row for each submission of a workflow. It and the rows of its steps are deleted after its retention.
CREATE TABLE IF NOT EXISTS consumer_workflows (
    run               text COLLATE "C" PRIMARY KEY, -- random; the job of a step has the id wf_RUN_STEP
    id                text COLLATE "C" NOT NULL,
    name              text NOT NULL,
    state             text COLLATE "C" NOT NULL,    -- submitting, running, succeeded, failed, cancelled or deleting
    created_at        timestamptz,                  -- unique; NULL while it is submitted or deleted
    finished_at       timestamptz,
    due_at            timestamptz,                  -- of its timeout, or of its deletion
    timeout           interval NOT NULL,
    retention         interval NOT NULL,
    trace             text NOT NULL,                -- JSON
    steps             bigint NOT NULL,              -- the next seven columns count them by state
    waiting           bigint NOT NULL,
    queued            bigint NOT NULL,
    running           bigint NOT NULL,
    succeeded         bigint NOT NULL,
    failed            bigint NOT NULL,
    cancelled         bigint NOT NULL,
    skipped           bigint NOT NULL,
    failed_step       bigint NOT NULL,              -- the first, or 0
    stopped_by        text NOT NULL,                -- cancel, timeout or empty
    stop_level        bigint NOT NULL,              -- 1 spares running steps and cleanup steps, and 2 spares none
    stalled_process   text NOT NULL,                -- that it waits for, and that no host runs
    stalled_at        timestamptz,
    -- The other columns let any host continue the work that one call has left.
    work_step         bigint NOT NULL,              -- the top of the stack of steps with work, or -1
    work_leased_until timestamptz,
    sweep_step        bigint NOT NULL,              -- the next one that a retry or a cancellation resets, or 0
    retrying          boolean NOT NULL,             -- that sweep resets the failed steps
    resume_level      bigint NOT NULL,              -- 1 withdraws queued cleanup steps, and 2 also repeats finished ones
    cleaning_steps    text NOT NULL,                -- the cleanup steps that were running when it was resumed
    reassign_from     text NOT NULL,
    reassign_to       text NOT NULL,
    command_id        text NOT NULL,                -- of an operator's latest command
    audit_step        bigint NOT NULL,              -- where the audit continues, or 0
    audit_stalled     text NOT NULL                 -- the stalled process that it has found so far
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX IF NOT EXISTS consumer_workflows_id ON consumer_workflows (id, created_at, run) WHERE created_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_created ON consumer_workflows (created_at, run) WHERE created_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_state ON consumer_workflows (state, created_at, run) WHERE created_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_stalled ON consumer_workflows (created_at, stalled_at, run)
    WHERE created_at IS NOT NULL AND stalled_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_due ON consumer_workflows (due_at, run) WHERE due_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_work ON consumer_workflows (work_leased_until, run) WHERE work_leased_until IS NOT NULL;

-- Steps are numbered from 1, after their needs and their parent. Step 0 is the submission, which adds the first steps.
CREATE TABLE IF NOT EXISTS consumer_workflow_steps (
    run             text COLLATE "C" NOT NULL,
    step            bigint NOT NULL,
    name            text NOT NULL,
    process         text NOT NULL,
    job_type        text NOT NULL,
    -- waiting, released, returned (to the broker), admitted (early), running, succeeded, dead (letter), failed,
    -- cancelled, skipped (after a failure) or unneeded (skipped without one)
    state           text NOT NULL,
    condition       text NOT NULL,     -- succeeded, always or failed
    parent          bigint NOT NULL,   -- the step that added it
    needs           text NOT NULL,     -- steps, such as 1-3,7-7, unless they are in consumer_workflow_long_lists
    needs_bytes     bigint NOT NULL,
    added           text NOT NULL,     -- the steps that it added, in the same way
    added_bytes     bigint NOT NULL,
    delay           interval NOT NULL,
    job_bytes       bigint NOT NULL,   -- 0 once its job is deleted
    result_bytes    bigint NOT NULL,
    revision        bigint NOT NULL,   -- of the only job that may run; 0 before the first
    lease_owner     text NOT NULL,     -- the delivery that runs it
    leased_until    timestamptz,
    attempt         bigint NOT NULL,   -- this and the next four describe the last attempt that has ended
    started_at      timestamptz,
    ended_at        timestamptz,
    reason          text NOT NULL,
    error           text NOT NULL,
    queued_revision bigint NOT NULL,   -- this and the next four describe the job at the broker
    queued_due_at   timestamptz,
    queued_attempt  bigint NOT NULL,
    times_lost      bigint NOT NULL,
    returned_by     text NOT NULL,
    -- The other columns are derived from the states.
    phase           text NOT NULL,     -- open, starting or awaiting (its added steps), complete or failed
    worst_need      text NOT NULL,     -- so far: fine, unneeded or failure
    first_waiter    bigint NOT NULL,   -- of the steps that wait for this one, or -1
    next_step       bigint NOT NULL,   -- in such a list, or on the stack of steps with work
    cursor_offset   bigint NOT NULL,   -- in needs or added
    cursor_step     bigint NOT NULL,
    PRIMARY KEY (run, step)
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.05);

CREATE TABLE IF NOT EXISTS consumer_workflow_step_names (
    run  text COLLATE "C" NOT NULL,
    name text COLLATE "C" NOT NULL,
    step bigint NOT NULL,
    PRIMARY KEY (run, name)
);

-- The job of each step, until it has succeeded. A cleanup step keeps it, because a retry may repeat that.
CREATE TABLE IF NOT EXISTS consumer_workflow_jobs (
    run      text COLLATE "C" NOT NULL,
    step     bigint NOT NULL,
    envelope text NOT NULL,
    PRIMARY KEY (run, step)
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE TABLE IF NOT EXISTS consumer_workflow_results (
    run    text COLLATE "C" NOT NULL,
    step   bigint NOT NULL,
    result text NOT NULL, -- JSON, byte for byte
    PRIMARY KEY (run, step)
);

-- The needs and added steps that are too long to be written again with each change of their step.
CREATE TABLE IF NOT EXISTS consumer_workflow_long_lists (
    run   text COLLATE "C" NOT NULL,
    step  bigint NOT NULL,
    kind  text COLLATE "C" NOT NULL, -- needs or added
    steps text NOT NULL,
    PRIMARY KEY (run, step, kind)
);

-- Released steps that no broker has confirmed.
CREATE TABLE IF NOT EXISTS consumer_workflow_unpublished (
    run          text COLLATE "C" NOT NULL,
    step         bigint NOT NULL,
    revision     bigint NOT NULL,
    process      text COLLATE "C" NOT NULL,
    leased_until timestamptz, -- then any host that has the process publishes it
    PRIMARY KEY (run, step, revision, process)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

CREATE INDEX IF NOT EXISTS consumer_workflow_unpublished_due ON consumer_workflow_unpublished (process, leased_until, run, step, revision)
    WHERE leased_until IS NOT NULL;

-- Jobs that will not run, and that their broker may still have.
CREATE TABLE IF NOT EXISTS consumer_workflow_withdrawn (
    run        text COLLATE "C" NOT NULL,
    step       bigint NOT NULL,
    revision   bigint NOT NULL,
    process    text COLLATE "C" NOT NULL,
    due_at     timestamptz,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (run, step, revision, process)
);

CREATE INDEX IF NOT EXISTS consumer_workflow_withdrawn_due ON consumer_workflow_withdrawn (process, due_at, run, step, revision)
    WHERE due_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflow_withdrawn_expiry ON consumer_workflow_withdrawn (expires_at);

-- The numbers of workflows, in 64 shards so that hosts seldom wait for each other. Add up the rows.
-- This table and the next two are emptied when the last workflow is gone.
CREATE TABLE IF NOT EXISTS consumer_workflow_totals (
    shard          bigint PRIMARY KEY,
    stored         bigint NOT NULL, -- including those that are being submitted or deleted
    running        bigint NOT NULL,
    stalled        bigint NOT NULL,
    succeeded      bigint NOT NULL,
    failed         bigint NOT NULL,
    cancelled      bigint NOT NULL,
    ever_succeeded bigint NOT NULL,
    ever_failed    bigint NOT NULL,
    ever_cancelled bigint NOT NULL
) WITH (fillfactor = 30);

-- One row with the position of the audit, in which hosts take turns to look for lost and stalled steps.
CREATE TABLE IF NOT EXISTS consumer_workflow_audit (
    id            bigint PRIMARY KEY,
    next_turn_at  timestamptz,
    round_at      timestamptz, -- when this round over the running workflows began
    done_up_to    timestamptz, -- the creation time of the last workflow that it has audited
    audited_at    timestamptz,
    gapless_since timestamptz  -- the end of the latest outage
);

-- The processes that steps are waiting for, and what hosts have seen of them.
CREATE TABLE IF NOT EXISTS consumer_workflow_queues (
    process    text COLLATE "C" PRIMARY KEY,
    watched_at timestamptz, -- the audit found such a step
    served_at  timestamptz, -- a host had a worker for the process, or else this row was made
    idle_at    timestamptz, -- neither its queue nor any worker had a job that was due
    empty_at   timestamptz  -- its queue had none, although workers may have had some
);
