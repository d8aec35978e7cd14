-- One row for each submission of a workflow. It and the rows of its steps are deleted after its retention.
CREATE TABLE IF NOT EXISTS consumer_workflows (
    run               text COLLATE "C" PRIMARY KEY, -- Random. The job of a step has the id wf_RUN_STEP.
    id                text COLLATE "C" NOT NULL,   -- The workflow id.
    name              text NOT NULL,               -- The name that it was submitted with.
    state             text COLLATE "C" NOT NULL,   -- submitting, running, succeeded, failed, cancelled or deleting.
    created_at        timestamptz,                 -- Unique. It is NULL while the workflow is submitted or deleted.
    finished_at       timestamptz,                 -- NULL while it runs.
    due_at            timestamptz,                 -- The time of its timeout, or of its deletion.
    timeout           interval NOT NULL,           -- How long it may run.
    retention         interval NOT NULL,           -- How long it is kept after its end.
    trace             text NOT NULL,               -- JSON with the trace context of its steps.
    steps             bigint NOT NULL,             -- The number of its steps.
    waiting           bigint NOT NULL,             -- The steps in this state.
    queued            bigint NOT NULL,             -- The steps in this state.
    running           bigint NOT NULL,             -- The steps in this state.
    succeeded         bigint NOT NULL,             -- The steps in this state.
    failed            bigint NOT NULL,             -- The steps in this state.
    cancelled         bigint NOT NULL,             -- The steps in this state.
    skipped           bigint NOT NULL,             -- The steps in this state.
    failed_step       bigint NOT NULL,             -- The first that has failed, or 0.
    stopped_by        text NOT NULL,               -- cancel, timeout or empty.
    stop_level        bigint NOT NULL,             -- 1 spares running steps and cleanup steps, and 2 spares none.
    stalled_process   text NOT NULL,               -- A process that it waits for, and that no host runs.
    stalled_at        timestamptz,                 -- When that was noticed.
    stored_tasks      bigint NOT NULL DEFAULT 0,   -- Its rows in consumer_workflow_tasks.
    work_leased_until timestamptz,                 -- From then on, any host continues its tasks and its sweep.
    sweep_step        bigint NOT NULL,             -- The next step that a retry or a cancellation resets, or 0.
    retrying          boolean NOT NULL,            -- That sweep resets the failed steps.
    resume_level      bigint NOT NULL,             -- 1 withdraws queued cleanup steps, and 2 also repeats finished ones.
    cleaning_steps    text NOT NULL,               -- The cleanup steps that were running when it was resumed.
    reassign_from     text NOT NULL,               -- The sweep takes the unfinished steps from this process.
    reassign_to       text NOT NULL,               -- It gives them to this one.
    command_id        text NOT NULL,               -- Identifies an operator's latest command.
    audit_step        bigint NOT NULL,             -- Where the audit continues, or 0.
    audit_stalled     text NOT NULL                -- The stalled process that the audit has found so far.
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
    run             text COLLATE "C" NOT NULL,     -- As in consumer_workflows.
    step            bigint NOT NULL,               -- Its number.
    name            text NOT NULL,                 -- Unique in its workflow.
    process         text NOT NULL,                 -- The name of the process.
    job_type        text NOT NULL,                 -- The type of its job.
    state           text NOT NULL,                 -- waiting, released, returned (to the broker), admitted (early), running, succeeded, dead (letter), failed, cancelled, skipped (after a failure) or unneeded (skipped without one).
    condition       text NOT NULL,                 -- succeeded, always or failed.
    parent          bigint NOT NULL,               -- The step that has added it.
    need_count      bigint NOT NULL DEFAULT 0,     -- Its rows in consumer_workflow_edges.
    last_added      bigint NOT NULL DEFAULT 0,     -- The last step that it has added, or 0.
    delay           interval NOT NULL,             -- From its release until it is due.
    job_bytes       bigint NOT NULL,               -- The size of its job, or 0 once that is deleted.
    result_bytes    bigint NOT NULL,               -- The size of its result.
    revision        bigint NOT NULL,               -- Identifies the only job that may run. It is 0 before the first.
    lease_owner     text NOT NULL,                 -- The delivery that runs it.
    leased_until    timestamptz,                   -- The end of that lease.
    attempt         bigint NOT NULL,               -- The number of the last attempt that has ended.
    started_at      timestamptz,                   -- The start of that attempt.
    ended_at        timestamptz,                   -- The end of that attempt.
    reason          text NOT NULL,                 -- Why that attempt has ended the step.
    error           text NOT NULL,                 -- The error of that attempt.
    queued_revision bigint NOT NULL,               -- The revision of the job at the broker.
    queued_due_at   timestamptz,                   -- When that job is due.
    queued_attempt  bigint NOT NULL,               -- The attempt of that job.
    times_lost      bigint NOT NULL,               -- How often the broker has lost that job.
    returned_by     text NOT NULL,                 -- The delivery that has returned that job.
    phase           text NOT NULL,                 -- open, starting or awaiting (its added steps), complete or failed.
    worst_need      text NOT NULL,                 -- The worst outcome among its closed needs: fine, unneeded or failure.
    open_needs      bigint NOT NULL DEFAULT 0,     -- In a waiting step: its needs that are not complete.
    activated       boolean NOT NULL DEFAULT false, -- The job of its parent has ended, and the parent has counted it.
    open_added      bigint NOT NULL DEFAULT 0,     -- The activated steps among those that it added, that are not complete.
    added_failed    boolean NOT NULL DEFAULT false, -- One of the steps that it added has failed.
    PRIMARY KEY (run, step)
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.05);

-- Release 0.4.0 has created the two tables above without these columns.
ALTER TABLE consumer_workflows ADD IF NOT EXISTS stored_tasks bigint NOT NULL DEFAULT 0;

ALTER TABLE consumer_workflow_steps ADD IF NOT EXISTS need_count bigint NOT NULL DEFAULT 0, ADD IF NOT EXISTS last_added bigint NOT NULL DEFAULT 0,
    ADD IF NOT EXISTS open_needs bigint NOT NULL DEFAULT 0, ADD IF NOT EXISTS activated boolean NOT NULL DEFAULT false,
    ADD IF NOT EXISTS open_added bigint NOT NULL DEFAULT 0, ADD IF NOT EXISTS added_failed boolean NOT NULL DEFAULT false;

-- Finds a step by its name.
CREATE TABLE IF NOT EXISTS consumer_workflow_step_names (
    run  text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    name text COLLATE "C" NOT NULL, -- As in consumer_workflow_steps.
    step bigint NOT NULL,           -- As in consumer_workflow_steps.
    PRIMARY KEY (run, name)
);

-- The job of each step, until it has succeeded. A cleanup step keeps it, because a retry may repeat that.
CREATE TABLE IF NOT EXISTS consumer_workflow_jobs (
    run      text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    step     bigint NOT NULL,           -- As in consumer_workflow_steps.
    envelope text NOT NULL,             -- JSON.
    PRIMARY KEY (run, step)
) WITH (autovacuum_vacuum_scale_factor = 0.05);

-- The result of each step that has one.
CREATE TABLE IF NOT EXISTS consumer_workflow_results (
    run    text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    step   bigint NOT NULL,           -- As in consumer_workflow_steps.
    result text NOT NULL,             -- JSON, byte for byte.
    PRIMARY KEY (run, step)
);

-- One row for each step that another one needs.
CREATE TABLE IF NOT EXISTS consumer_workflow_edges (
    run  text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    need bigint NOT NULL,           -- The step that must be complete first.
    step bigint NOT NULL,           -- The step that waits for it.
    PRIMARY KEY (run, need, step)
);

-- The condition is always true. It keeps lookups by need on the primary key.
CREATE INDEX IF NOT EXISTS consumer_workflow_edges_step ON consumer_workflow_edges (run, step, need) WHERE need > 0;

-- The consecutive steps that a step or the submission has added at once.
CREATE TABLE IF NOT EXISTS consumer_workflow_additions (
    run        text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    parent     bigint NOT NULL,           -- The step that has added them.
    last_step  bigint NOT NULL,           -- The last of them.
    first_step bigint NOT NULL,           -- The first of them.
    PRIMARY KEY (run, parent, last_step)
);

-- The work that one call has left for the next. It is empty unless many steps change at once.
CREATE TABLE IF NOT EXISTS consumer_workflow_tasks (
    run        text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    step       bigint NOT NULL,           -- As in consumer_workflow_steps.
    kind       text COLLATE "C" NOT NULL, -- start (the step), activate (the steps that it added) or report (that it is complete).
    after_step bigint NOT NULL,           -- The last step that it has told so far.
    until_step bigint NOT NULL,           -- In a report: the last step to tell.
    outcome    text NOT NULL,             -- In a report: fine, unneeded or failure.
    parent     bigint NOT NULL,           -- In a report: the parent to tell, or -1.
    PRIMARY KEY (run, step, kind)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

-- Released steps that no broker has confirmed.
CREATE TABLE IF NOT EXISTS consumer_workflow_unpublished (
    run          text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    step         bigint NOT NULL,           -- As in consumer_workflow_steps.
    revision     bigint NOT NULL,           -- As in consumer_workflow_steps.
    process      text COLLATE "C" NOT NULL, -- The name of the process.
    leased_until timestamptz,               -- From then on, any host that has the process publishes it.
    PRIMARY KEY (run, step, revision, process)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

CREATE INDEX IF NOT EXISTS consumer_workflow_unpublished_due ON consumer_workflow_unpublished (process, leased_until, run, step, revision)
    WHERE leased_until IS NOT NULL;

-- Jobs that will not run, and that their broker may still have.
CREATE TABLE IF NOT EXISTS consumer_workflow_withdrawn (
    run        text COLLATE "C" NOT NULL, -- As in consumer_workflows.
    step       bigint NOT NULL,           -- As in consumer_workflow_steps.
    revision   bigint NOT NULL,           -- As in consumer_workflow_steps.
    process    text COLLATE "C" NOT NULL, -- The name of the process.
    due_at     timestamptz,               -- When the broker delivers it.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (run, step, revision, process)
);

CREATE INDEX IF NOT EXISTS consumer_workflow_withdrawn_due ON consumer_workflow_withdrawn (process, due_at, run, step, revision)
    WHERE due_at IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflow_withdrawn_expiry ON consumer_workflow_withdrawn (expires_at);

-- The numbers of workflows, spread over rows so that no host waits for another. Only their sums have a meaning.
-- This table and the next two are emptied when the last workflow is gone.
CREATE TABLE IF NOT EXISTS consumer_workflow_totals (
    shard          bigint PRIMARY KEY, -- Tells the rows apart.
    stored         bigint NOT NULL,    -- All workflows, including those that are being submitted or deleted.
    running        bigint NOT NULL,    -- The stored workflows in this state.
    stalled        bigint NOT NULL,    -- The running workflows that wait for a process that no host runs.
    succeeded      bigint NOT NULL,    -- The stored workflows in this state.
    failed         bigint NOT NULL,    -- The stored workflows in this state.
    cancelled      bigint NOT NULL,    -- The stored workflows in this state.
    ever_succeeded bigint NOT NULL,    -- How often a workflow has ended in this state.
    ever_failed    bigint NOT NULL,    -- How often a workflow has ended in this state.
    ever_cancelled bigint NOT NULL     -- How often a workflow has ended in this state.
) WITH (fillfactor = 30);

-- One row with the position of the audit, in which hosts take turns to look for lost and stalled steps.
CREATE TABLE IF NOT EXISTS consumer_workflow_audit (
    id            bigint PRIMARY KEY, -- Always 0.
    next_turn_at  timestamptz,        -- From then on, any host may take the turn.
    round_at      timestamptz,        -- When this round over the running workflows began.
    done_up_to    timestamptz,        -- The creation time of the last workflow that it has audited.
    audited_at    timestamptz,        -- The latest call of the audit.
    gapless_since timestamptz         -- The end of the latest outage.
);

-- The processes that steps are waiting for, and what hosts have seen of them.
CREATE TABLE IF NOT EXISTS consumer_workflow_queues (
    process    text COLLATE "C" PRIMARY KEY, -- The name of the process.
    watched_at timestamptz,                  -- The audit found such a step.
    served_at  timestamptz,                  -- A host had a worker for the process, or else this row was made.
    idle_at    timestamptz,                  -- Neither its queue nor any worker had a job that was due.
    empty_at   timestamptz                   -- Its queue had none, although workers may have had some.
);
