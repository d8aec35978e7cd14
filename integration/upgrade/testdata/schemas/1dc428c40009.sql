CREATE FUNCTION consumer_add_records(records regclass, new_records json) RETURNS bigint
    LANGUAGE plpgsql
    AS $_$
DECLARE
    changes text := (SELECT format('%s.consumer_tracking_changes', relnamespace::regnamespace) FROM pg_class WHERE oid = records);
    added bigint;
BEGIN
    IF NOT (has_table_privilege(records, 'INSERT') AND has_table_privilege(records, 'SELECT') AND has_table_privilege(changes, 'INSERT'))
        OR current_setting('transaction_isolation') <> 'read committed' THEN
        RETURN 0;
    END IF;
    EXECUTE format('WITH new AS MATERIALIZED (
            SELECT * FROM json_to_recordset($1) AS new (id text, long_id text, process text, type text, state text, priority integer,
                attempt bigint, max_attempts bigint, job text, exact_job text, has_payload boolean, has_meta boolean, created_at timestamptz,
                updated_at timestamptz, run_at timestamptz, due_at timestamptz, sweep_at timestamptz, revision bigint, control text, events text)
        ), written AS (
            INSERT INTO %s (id, long_id, process, type, state, priority, attempt, max_attempts, job, exact_job, has_payload, has_meta,
                created_at, updated_at, run_at, due_at, sweep_at, revision, control)
            SELECT id, long_id, process, type, state, priority, attempt, max_attempts, job::json, decode(exact_job, ''base64''), has_payload, has_meta,
                created_at, updated_at, run_at, due_at, sweep_at, revision, control::json
            FROM new ON CONFLICT DO NOTHING RETURNING id
        ), noted AS (
            INSERT INTO %s (event_count, events, processes, types, states, deltas)
            SELECT count(*), string_agg(decode(events, ''base64''), ''''), array_agg(process), array_agg(type), array_agg(state), array_agg(1)
            FROM new WHERE id IN (SELECT id FROM written) HAVING count(*) > 0
        ) SELECT count(*) FROM written', records, changes) INTO added USING new_records;
    RETURN added;
END
$_$;
CREATE FUNCTION consumer_count_records(records regclass) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'on'
    AS $_$
BEGIN
    PERFORM pg_advisory_xact_lock(records::oid::int, 1);
    EXECUTE format('INSERT INTO %1$s.consumer_tracking_changes (processes, types, states, deltas)
        SELECT array_agg(process), array_agg(type), array_agg(state), array_agg(delta) FROM (
            SELECT process, type, state, sum(jobs) AS delta FROM (
                SELECT process, type, state, count(*) AS jobs FROM %2$s WHERE NOT removed GROUP BY process, type, state
                UNION ALL SELECT process, type, state, -jobs FROM %1$s.consumer_tracking_counts
                UNION ALL SELECT process, type, state, -delta
                FROM %1$s.consumer_tracking_changes, unnest(processes, types, states, deltas) AS moved (process, type, state, delta)
            ) parts GROUP BY process, type, state HAVING sum(jobs) <> 0
        ) differences HAVING count(*) > 0', (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = records), records);
END
$_$;
CREATE FUNCTION consumer_field_key(value json) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    AS $_$
DECLARE
    key text := value::text;
BEGIN
    IF left(key, 1) IN ('{', '[') THEN
        RETURN NULL;
    ELSIF left(key, 1) = '"' THEN
        key := value #>> '{}';
    END IF;
    IF key !~ '^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?$' THEN
        RETURN left(key, 200);
    ELSIF length(key) > 100 OR key ~ '[eE][-+]?[0-9]{4}' THEN
        RETURN '';
    END IF;
    RETURN left(trim_scale(key::numeric)::text, 200);
END
$_$;
CREATE FUNCTION consumer_finish_job(jobs regclass, id bigint, claim bigint, work_key bytea) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $_$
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
$_$;
CREATE FUNCTION consumer_jobs_hold() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.held := true;
    NEW.owner := 0;
    RETURN NEW;
END
$$;
CREATE FUNCTION consumer_jobs_notify() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended('consumer_jobs_notify', TG_RELID::bigint)) THEN
        PERFORM pg_notify('consumer_jobs', left(NEW.queue, 1000));
    END IF;
    RETURN NEW;
END
$$;
CREATE FUNCTION consumer_jobs_priority() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION consumer_rewrite_job(jobs regclass, id bigint, claim bigint, body bytea) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $_$
DECLARE
    rewritten bigint;
BEGIN
    EXECUTE format('UPDATE %s SET body = $3, direct = false WHERE id = $1 AND claim = $2 AND owner <> 0', jobs)
        USING id, claim, body;
    GET DIAGNOSTICS rewritten = ROW_COUNT;
    IF rewritten = 0 THEN
        RAISE EXCEPTION 'this worker has lost the job' USING ERRCODE = 'object_not_in_prerequisite_state';
    END IF;
END
$_$;
CREATE FUNCTION consumer_tracking_deleted() RETURNS trigger
    LANGUAGE plpgsql
    AS $_$
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        EXECUTE format('TRUNCATE %1$I.consumer_tracking_logs, %1$I.consumer_tracking_stale', TG_TABLE_SCHEMA);
        EXECUTE format('SELECT %I.consumer_count_records($1)', TG_TABLE_SCHEMA) USING TG_RELID::regclass;
        RETURN NULL;
    END IF;
    IF EXISTS (SELECT FROM deleted WHERE marker IS NOT NULL) THEN
        EXECUTE format('DELETE FROM %I.consumer_tracking_stale WHERE id IN (SELECT id FROM deleted WHERE marker IS NOT NULL)', TG_TABLE_SCHEMA);
    END IF;
    IF EXISTS (SELECT FROM deleted WHERE NOT removed) THEN
        EXECUTE format('INSERT INTO %I.consumer_tracking_changes (processes, types, states, deltas)
            SELECT array_agg(process), array_agg(type), array_agg(state), array_agg(-jobs)
            FROM (SELECT process, type, state, count(*) AS jobs FROM deleted WHERE NOT removed GROUP BY process, type, state) lists', TG_TABLE_SCHEMA);
        EXECUTE format('DELETE FROM %1$I.consumer_tracking_logs WHERE ctid = ANY (ARRAY(SELECT line.ctid FROM deleted,
            LATERAL (SELECT ctid FROM %1$I.consumer_tracking_logs WHERE id = deleted.id AND slot = deleted.slot OFFSET 0) line
            WHERE deleted.has_logs))', TG_TABLE_SCHEMA);
    END IF;
    RETURN NULL;
END
$_$;
CREATE TABLE consumer_audit (
    list text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    entry text NOT NULL,
    written_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_breakers (
    process text NOT NULL COLLATE pg_catalog."C",
    key_by text NOT NULL COLLATE pg_catalog."C",
    key_hash text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL,
    record text NOT NULL,
    changed_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_busiest_keys (
    process text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    value text NOT NULL,
    load bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_checkpoints (
    key text NOT NULL COLLATE pg_catalog."C",
    owner text NOT NULL COLLATE pg_catalog."C",
    started_at timestamp with time zone NOT NULL,
    created_ms bigint NOT NULL,
    saves bigint NOT NULL,
    returns bigint NOT NULL,
    value bytea NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_concurrency_limits (
    key text NOT NULL COLLATE pg_catalog."C",
    holders text NOT NULL,
    run_time interval NOT NULL,
    freed_at timestamp with time zone,
    full_since timestamp with time zone,
    refused_at timestamp with time zone,
    next_return timestamp with time zone,
    return_interval interval NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_dead_jobs (
    id bigint NOT NULL,
    died_at timestamp with time zone DEFAULT now() NOT NULL,
    job_row bigint NOT NULL,
    claim bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    job_id text NOT NULL,
    job_type text NOT NULL,
    reason text NOT NULL,
    error text NOT NULL,
    record bytea NOT NULL
);
ALTER TABLE consumer_dead_jobs ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME consumer_dead_jobs_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE consumer_debounce (
    key text NOT NULL COLLATE pg_catalog."C",
    issued bigint NOT NULL,
    latest bigint NOT NULL,
    latest_id text NOT NULL,
    publish bigint NOT NULL,
    first bigint NOT NULL,
    ran bigint NOT NULL,
    succeeded bigint NOT NULL,
    older bigint NOT NULL,
    newer bigint NOT NULL,
    due_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_fleet_contact (
    name text NOT NULL COLLATE pg_catalog."C",
    called_at timestamp with time zone NOT NULL,
    gap_from timestamp with time zone NOT NULL,
    gap_to timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_history (
    process text NOT NULL COLLATE pg_catalog."C",
    step interval NOT NULL,
    series text NOT NULL COLLATE pg_catalog."C",
    starts_at timestamp with time zone NOT NULL,
    completed bigint NOT NULL,
    discarded bigint NOT NULL,
    dead bigint NOT NULL,
    retried bigint NOT NULL,
    wait_nanoseconds double precision NOT NULL,
    run_nanoseconds double precision NOT NULL,
    histograms text NOT NULL,
    named_types bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.05');
CREATE TABLE consumer_history_backlog (
    process text NOT NULL COLLATE pg_catalog."C",
    step interval NOT NULL,
    starts_at timestamp with time zone NOT NULL,
    ready bigint NOT NULL,
    in_flight bigint NOT NULL,
    delayed bigint NOT NULL,
    dead_letters bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE consumer_history_samplers (
    process text NOT NULL COLLATE pg_catalog."C",
    claimed_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_history_writers (
    process text NOT NULL COLLATE pg_catalog."C",
    writer text NOT NULL COLLATE pg_catalog."C",
    sequence bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE consumer_hosts (
    id text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    heartbeat text NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_job_claims (
    id bigint NOT NULL,
    owner bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    jobs bigint[] NOT NULL,
    keys uuid[] NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000');
ALTER TABLE ONLY consumer_job_claims ALTER COLUMN jobs SET STORAGE EXTERNAL;
ALTER TABLE ONLY consumer_job_claims ALTER COLUMN keys SET STORAGE EXTERNAL;
CREATE TABLE consumer_job_keys (
    id uuid NOT NULL,
    turn_at timestamp with time zone NOT NULL,
    from_at timestamp with time zone NOT NULL,
    claim bigint,
    blocked_at timestamp with time zone,
    priority smallint NOT NULL,
    idle boolean DEFAULT false NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    held_job text
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='10000');
CREATE TABLE consumer_jobs (
    id bigint NOT NULL,
    due_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    owner bigint,
    claim bigint,
    crashes integer DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    direct boolean DEFAULT true NOT NULL,
    reviewed boolean DEFAULT false NOT NULL,
    held boolean DEFAULT false NOT NULL,
    finished boolean DEFAULT false NOT NULL,
    work_key bytea,
    queue text NOT NULL COLLATE pg_catalog."C",
    body bytea NOT NULL,
    key_id uuid,
    CONSTRAINT consumer_jobs_priority_check CHECK (((priority >= '-1'::integer) AND (priority <= 3)))
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='10000');
ALTER TABLE consumer_jobs ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME consumer_jobs_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE consumer_keys (
    key text NOT NULL COLLATE pg_catalog."C",
    done boolean NOT NULL,
    owner text NOT NULL,
    job_id text NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05');
CREATE TABLE consumer_leases (
    id bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    holder text NOT NULL,
    duration interval NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    closed boolean DEFAULT false NOT NULL,
    lost_claims bigint[] DEFAULT '{}'::bigint[] NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_override_revision (
    name text NOT NULL COLLATE pg_catalog."C",
    changed_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_overrides (
    process text NOT NULL COLLATE pg_catalog."C",
    setting text NOT NULL COLLATE pg_catalog."C",
    value bigint NOT NULL,
    changed_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_paused_queues (
    queue text NOT NULL COLLATE pg_catalog."C",
    paused_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE consumer_rate_limits (
    key text NOT NULL COLLATE pg_catalog."C",
    next_start_us double precision NOT NULL,
    next_return_us double precision NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_reports (
    kind text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    owner text NOT NULL COLLATE pg_catalog."C",
    report text NOT NULL,
    written_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_schedule_catalog (
    id bigint NOT NULL,
    schedules bigint NOT NULL,
    last_number bigint NOT NULL,
    clock timestamp with time zone
);
CREATE TABLE consumer_schedule_contents (
    name text NOT NULL COLLATE pg_catalog."C",
    content text NOT NULL
);
CREATE TABLE consumer_schedule_failures (
    kind text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    cause text NOT NULL,
    failed_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_schedule_lanes (
    lane text NOT NULL COLLATE pg_catalog."C",
    due_at timestamp with time zone,
    clock timestamp with time zone
)
WITH (fillfactor='50');
CREATE TABLE consumer_schedule_pauses (
    name text NOT NULL COLLATE pg_catalog."C",
    paused boolean NOT NULL,
    resumed_at timestamp with time zone,
    expires_at timestamp with time zone
);
CREATE TABLE consumer_schedule_positions (
    key text NOT NULL COLLATE pg_catalog."C",
    at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_schedule_progress (
    name text NOT NULL COLLATE pg_catalog."C",
    revision text NOT NULL,
    lane text NOT NULL COLLATE pg_catalog."C",
    "position" timestamp with time zone,
    last_run_at timestamp with time zone,
    due_at timestamp with time zone,
    lease_owner text NOT NULL,
    error text NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05');
CREATE TABLE consumer_schedules (
    name text NOT NULL COLLATE pg_catalog."C",
    number bigint NOT NULL,
    summary text NOT NULL
);
CREATE TABLE consumer_tracking_changes (
    xid xid8 DEFAULT pg_current_xact_id() NOT NULL,
    id bigint NOT NULL,
    event_count bigint DEFAULT 0 NOT NULL,
    worked_micros bigint DEFAULT 0 NOT NULL,
    processes text[],
    types text[],
    states text[],
    deltas bigint[],
    events bytea DEFAULT '\x'::bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000');
ALTER TABLE ONLY consumer_tracking_changes ALTER COLUMN events SET STORAGE EXTERNAL;
ALTER TABLE consumer_tracking_changes ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME consumer_tracking_changes_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE consumer_tracking_counts (
    process text NOT NULL COLLATE pg_catalog."C",
    type text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    jobs bigint NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE consumer_tracking_events (
    "position" bigint NOT NULL,
    previous bigint NOT NULL,
    total_events bigint NOT NULL,
    total_worked_micros bigint NOT NULL,
    events bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000');
ALTER TABLE ONLY consumer_tracking_events ALTER COLUMN events SET STORAGE EXTERNAL;
CREATE TABLE consumer_tracking_logs (
    id text NOT NULL COLLATE pg_catalog."C",
    slot integer NOT NULL,
    line bigint NOT NULL,
    logged_at timestamp with time zone,
    attempt bigint NOT NULL,
    text text NOT NULL
);
CREATE TABLE consumer_tracking_records (
    seq bigint NOT NULL,
    attempt bigint DEFAULT 0 NOT NULL,
    max_attempts bigint DEFAULT 0 NOT NULL,
    progress_done bigint DEFAULT 0 NOT NULL,
    progress_total bigint DEFAULT 0 NOT NULL,
    revision bigint DEFAULT 0 NOT NULL,
    step bigint DEFAULT 0 NOT NULL,
    created_at timestamp with time zone,
    updated_at timestamp with time zone,
    run_at timestamp with time zone,
    started_at timestamp with time zone,
    failed_at timestamp with time zone,
    finished_at timestamp with time zone,
    step_at timestamp with time zone,
    due_at timestamp with time zone,
    sweep_at timestamp with time zone,
    slot integer DEFAULT 0 NOT NULL,
    priority integer DEFAULT 0 NOT NULL,
    progress_percent integer DEFAULT 0 NOT NULL,
    removed boolean DEFAULT false NOT NULL,
    cancelled boolean DEFAULT false NOT NULL,
    has_payload boolean NOT NULL,
    has_meta boolean NOT NULL,
    has_logs boolean DEFAULT false NOT NULL,
    shared boolean DEFAULT false NOT NULL,
    id text NOT NULL COLLATE pg_catalog."C",
    process text NOT NULL COLLATE pg_catalog."C",
    type text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    error text,
    reason text,
    job json,
    attempts json,
    result json,
    progress_data json,
    long_id text,
    exact_job bytea,
    exact_result bytea,
    control json,
    marker bytea
)
WITH (autovacuum_vacuum_scale_factor='0.05');
ALTER TABLE consumer_tracking_records ALTER COLUMN seq ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME consumer_tracking_records_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE consumer_tracking_stale (
    process text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    due_at timestamp with time zone NOT NULL,
    id text COLLATE pg_catalog."C"
);
CREATE TABLE consumer_transport_migrations (
    name text NOT NULL,
    applied_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE consumer_unique_jobs (
    process text NOT NULL COLLATE pg_catalog."C",
    owner text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    job_id text NOT NULL,
    due_at timestamp with time zone
);
CREATE TABLE consumer_workflow_additions (
    run text NOT NULL COLLATE pg_catalog."C",
    parent bigint NOT NULL,
    last_step bigint NOT NULL,
    first_step bigint NOT NULL
);
CREATE TABLE consumer_workflow_audit (
    id bigint NOT NULL,
    next_turn_at timestamp with time zone,
    round_at timestamp with time zone,
    done_up_to timestamp with time zone,
    audited_at timestamp with time zone,
    gapless_since timestamp with time zone
);
CREATE TABLE consumer_workflow_edges (
    run text NOT NULL COLLATE pg_catalog."C",
    need bigint NOT NULL,
    step bigint NOT NULL
);
CREATE TABLE consumer_workflow_jobs (
    run text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL,
    envelope text NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05');
CREATE TABLE consumer_workflow_queues (
    process text NOT NULL COLLATE pg_catalog."C",
    watched_at timestamp with time zone,
    served_at timestamp with time zone,
    idle_at timestamp with time zone,
    empty_at timestamp with time zone
);
CREATE TABLE consumer_workflow_results (
    run text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL,
    result text NOT NULL
);
CREATE TABLE consumer_workflow_step_names (
    run text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL
);
CREATE TABLE consumer_workflow_steps (
    run text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL,
    name text NOT NULL,
    process text NOT NULL,
    job_type text NOT NULL,
    state text NOT NULL,
    condition text NOT NULL,
    parent bigint NOT NULL,
    need_count bigint DEFAULT 0 NOT NULL,
    last_added bigint DEFAULT 0 NOT NULL,
    delay interval NOT NULL,
    job_bytes bigint NOT NULL,
    result_bytes bigint NOT NULL,
    revision bigint NOT NULL,
    lease_owner text NOT NULL,
    leased_until timestamp with time zone,
    attempt bigint NOT NULL,
    started_at timestamp with time zone,
    ended_at timestamp with time zone,
    reason text NOT NULL,
    error text NOT NULL,
    queued_revision bigint NOT NULL,
    queued_due_at timestamp with time zone,
    queued_attempt bigint NOT NULL,
    times_lost bigint NOT NULL,
    returned_by text NOT NULL,
    phase text NOT NULL,
    worst_need text NOT NULL,
    open_needs bigint DEFAULT 0 NOT NULL,
    activated boolean DEFAULT false NOT NULL,
    open_added bigint DEFAULT 0 NOT NULL,
    added_failed boolean DEFAULT false NOT NULL,
    fallback text DEFAULT ''::text NOT NULL,
    skip_requested boolean DEFAULT false NOT NULL,
    signal_due_at timestamp with time zone,
    signalled_at timestamp with time zone,
    sender text DEFAULT ''::text NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.05');
CREATE TABLE consumer_workflow_tasks (
    run text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    after_step bigint NOT NULL,
    until_step bigint NOT NULL,
    outcome text NOT NULL,
    parent bigint NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000');
CREATE TABLE consumer_workflow_totals (
    shard bigint NOT NULL,
    stored bigint NOT NULL,
    running bigint NOT NULL,
    stalled bigint NOT NULL,
    succeeded bigint NOT NULL,
    failed bigint NOT NULL,
    cancelled bigint NOT NULL,
    ever_succeeded bigint NOT NULL,
    ever_failed bigint NOT NULL,
    ever_cancelled bigint NOT NULL,
    awaiting bigint DEFAULT 0 NOT NULL,
    parked bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='30');
CREATE TABLE consumer_workflow_unpublished (
    run text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL,
    revision bigint NOT NULL,
    process text NOT NULL COLLATE pg_catalog."C",
    leased_until timestamp with time zone
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000');
CREATE TABLE consumer_workflow_withdrawn (
    run text NOT NULL COLLATE pg_catalog."C",
    step bigint NOT NULL,
    revision bigint NOT NULL,
    process text NOT NULL COLLATE pg_catalog."C",
    due_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE consumer_workflows (
    run text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    created_at timestamp with time zone,
    finished_at timestamp with time zone,
    due_at timestamp with time zone,
    timeout interval NOT NULL,
    retention interval NOT NULL,
    trace text NOT NULL,
    steps bigint NOT NULL,
    waiting bigint NOT NULL,
    queued bigint NOT NULL,
    running bigint NOT NULL,
    succeeded bigint NOT NULL,
    failed bigint NOT NULL,
    cancelled bigint NOT NULL,
    skipped bigint NOT NULL,
    failed_step bigint NOT NULL,
    stopped_by text NOT NULL,
    stop_level bigint NOT NULL,
    stalled_process text NOT NULL,
    stalled_at timestamp with time zone,
    stored_tasks bigint DEFAULT 0 NOT NULL,
    work_leased_until timestamp with time zone,
    sweep_step bigint NOT NULL,
    retrying boolean NOT NULL,
    resume_level bigint NOT NULL,
    cleaning_steps text NOT NULL,
    reassign_from text NOT NULL,
    reassign_to text NOT NULL,
    command_id text NOT NULL,
    audit_step bigint NOT NULL,
    audit_stalled text NOT NULL,
    awaiting bigint DEFAULT 0 NOT NULL,
    active_order timestamp with time zone,
    awaiting_order timestamp with time zone
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.05');
ALTER TABLE ONLY consumer_audit
    ADD CONSTRAINT consumer_audit_pkey PRIMARY KEY (list, id);
ALTER TABLE ONLY consumer_breakers
    ADD CONSTRAINT consumer_breakers_pkey PRIMARY KEY (process, key_by, key_hash);
ALTER TABLE ONLY consumer_busiest_keys
    ADD CONSTRAINT consumer_busiest_keys_pkey PRIMARY KEY (process, key);
ALTER TABLE ONLY consumer_checkpoints
    ADD CONSTRAINT consumer_checkpoints_pkey PRIMARY KEY (key);
ALTER TABLE ONLY consumer_concurrency_limits
    ADD CONSTRAINT consumer_concurrency_limits_pkey PRIMARY KEY (key);
ALTER TABLE ONLY consumer_dead_jobs
    ADD CONSTRAINT consumer_dead_jobs_pkey PRIMARY KEY (queue, id);
ALTER TABLE ONLY consumer_debounce
    ADD CONSTRAINT consumer_debounce_pkey PRIMARY KEY (key);
ALTER TABLE ONLY consumer_fleet_contact
    ADD CONSTRAINT consumer_fleet_contact_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_history_backlog
    ADD CONSTRAINT consumer_history_backlog_pkey PRIMARY KEY (process, step, starts_at);
ALTER TABLE ONLY consumer_history
    ADD CONSTRAINT consumer_history_pkey PRIMARY KEY (process, step, series, starts_at);
ALTER TABLE ONLY consumer_history_samplers
    ADD CONSTRAINT consumer_history_samplers_pkey PRIMARY KEY (process);
ALTER TABLE ONLY consumer_history_writers
    ADD CONSTRAINT consumer_history_writers_pkey PRIMARY KEY (process, writer);
ALTER TABLE ONLY consumer_hosts
    ADD CONSTRAINT consumer_hosts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY consumer_job_claims
    ADD CONSTRAINT consumer_job_claims_pkey PRIMARY KEY (queue, id);
ALTER TABLE ONLY consumer_job_keys
    ADD CONSTRAINT consumer_job_keys_pkey PRIMARY KEY (id);
ALTER TABLE ONLY consumer_jobs
    ADD CONSTRAINT consumer_jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY consumer_keys
    ADD CONSTRAINT consumer_keys_pkey PRIMARY KEY (key);
ALTER TABLE ONLY consumer_leases
    ADD CONSTRAINT consumer_leases_pkey PRIMARY KEY (id);
ALTER TABLE ONLY consumer_override_revision
    ADD CONSTRAINT consumer_override_revision_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_overrides
    ADD CONSTRAINT consumer_overrides_pkey PRIMARY KEY (process, setting);
ALTER TABLE ONLY consumer_paused_queues
    ADD CONSTRAINT consumer_paused_queues_pkey PRIMARY KEY (queue);
ALTER TABLE ONLY consumer_rate_limits
    ADD CONSTRAINT consumer_rate_limits_pkey PRIMARY KEY (key);
ALTER TABLE ONLY consumer_reports
    ADD CONSTRAINT consumer_reports_pkey PRIMARY KEY (kind, name, owner);
ALTER TABLE ONLY consumer_schedule_catalog
    ADD CONSTRAINT consumer_schedule_catalog_pkey PRIMARY KEY (id);
ALTER TABLE ONLY consumer_schedule_contents
    ADD CONSTRAINT consumer_schedule_contents_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_schedule_failures
    ADD CONSTRAINT consumer_schedule_failures_pkey PRIMARY KEY (kind, name);
ALTER TABLE ONLY consumer_schedule_lanes
    ADD CONSTRAINT consumer_schedule_lanes_pkey PRIMARY KEY (lane);
ALTER TABLE ONLY consumer_schedule_pauses
    ADD CONSTRAINT consumer_schedule_pauses_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_schedule_positions
    ADD CONSTRAINT consumer_schedule_positions_pkey PRIMARY KEY (key);
ALTER TABLE ONLY consumer_schedule_progress
    ADD CONSTRAINT consumer_schedule_progress_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_schedules
    ADD CONSTRAINT consumer_schedules_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_tracking_changes
    ADD CONSTRAINT consumer_tracking_changes_pkey PRIMARY KEY (xid, id);
ALTER TABLE ONLY consumer_tracking_counts
    ADD CONSTRAINT consumer_tracking_counts_pkey PRIMARY KEY (process, type, state);
ALTER TABLE ONLY consumer_tracking_events
    ADD CONSTRAINT consumer_tracking_events_pkey PRIMARY KEY ("position");
ALTER TABLE ONLY consumer_tracking_logs
    ADD CONSTRAINT consumer_tracking_logs_pkey PRIMARY KEY (id, slot, line);
ALTER TABLE ONLY consumer_tracking_records
    ADD CONSTRAINT consumer_tracking_records_pkey PRIMARY KEY (id, slot);
ALTER TABLE ONLY consumer_tracking_stale
    ADD CONSTRAINT consumer_tracking_stale_pkey PRIMARY KEY (name, process);
ALTER TABLE ONLY consumer_transport_migrations
    ADD CONSTRAINT consumer_transport_migrations_pkey PRIMARY KEY (name);
ALTER TABLE ONLY consumer_unique_jobs
    ADD CONSTRAINT consumer_unique_jobs_pkey PRIMARY KEY (process, owner, key);
ALTER TABLE ONLY consumer_workflow_additions
    ADD CONSTRAINT consumer_workflow_additions_pkey PRIMARY KEY (run, parent, last_step);
ALTER TABLE ONLY consumer_workflow_audit
    ADD CONSTRAINT consumer_workflow_audit_pkey PRIMARY KEY (id);
ALTER TABLE ONLY consumer_workflow_edges
    ADD CONSTRAINT consumer_workflow_edges_pkey PRIMARY KEY (run, need, step);
ALTER TABLE ONLY consumer_workflow_jobs
    ADD CONSTRAINT consumer_workflow_jobs_pkey PRIMARY KEY (run, step);
ALTER TABLE ONLY consumer_workflow_queues
    ADD CONSTRAINT consumer_workflow_queues_pkey PRIMARY KEY (process);
ALTER TABLE ONLY consumer_workflow_results
    ADD CONSTRAINT consumer_workflow_results_pkey PRIMARY KEY (run, step);
ALTER TABLE ONLY consumer_workflow_step_names
    ADD CONSTRAINT consumer_workflow_step_names_pkey PRIMARY KEY (run, name);
ALTER TABLE ONLY consumer_workflow_steps
    ADD CONSTRAINT consumer_workflow_steps_pkey PRIMARY KEY (run, step);
ALTER TABLE ONLY consumer_workflow_tasks
    ADD CONSTRAINT consumer_workflow_tasks_pkey PRIMARY KEY (run, step, kind);
ALTER TABLE ONLY consumer_workflow_totals
    ADD CONSTRAINT consumer_workflow_totals_pkey PRIMARY KEY (shard);
ALTER TABLE ONLY consumer_workflow_unpublished
    ADD CONSTRAINT consumer_workflow_unpublished_pkey PRIMARY KEY (run, step, revision, process);
ALTER TABLE ONLY consumer_workflow_withdrawn
    ADD CONSTRAINT consumer_workflow_withdrawn_pkey PRIMARY KEY (run, step, revision, process);
ALTER TABLE ONLY consumer_workflows
    ADD CONSTRAINT consumer_workflows_pkey PRIMARY KEY (run);
CREATE INDEX consumer_audit_time ON consumer_audit USING btree (list, written_at, id) WHERE (written_at IS NOT NULL);
CREATE INDEX consumer_breakers_change ON consumer_breakers USING btree (process, key_by, changed_at, key_hash) WHERE (changed_at IS NOT NULL);
CREATE INDEX consumer_dead_jobs_job_row ON consumer_dead_jobs USING btree (job_row);
CREATE INDEX consumer_debounce_expiry ON consumer_debounce USING btree (expires_at);
CREATE INDEX consumer_history_backlog_expiry ON consumer_history_backlog USING btree (expires_at);
CREATE INDEX consumer_history_expiry ON consumer_history USING btree (expires_at);
CREATE INDEX consumer_history_writers_expiry ON consumer_history_writers USING btree (expires_at);
CREATE INDEX consumer_hosts_expiry ON consumer_hosts USING btree (expires_at, id) WHERE (expires_at IS NOT NULL);
CREATE INDEX consumer_job_keys_blocked ON consumer_job_keys USING btree (queue, blocked_at) WHERE (blocked_at IS NOT NULL);
CREATE INDEX consumer_job_keys_turn ON consumer_job_keys USING btree (queue, priority, turn_at) WHERE isfinite(turn_at);
CREATE INDEX consumer_jobs_key ON consumer_jobs USING btree (key_id, due_at, id) WHERE (key_id IS NOT NULL);
CREATE INDEX consumer_jobs_order ON consumer_jobs USING btree (queue, priority, due_at, id) WHERE (queue IS NOT NULL);
CREATE INDEX consumer_jobs_review ON consumer_jobs USING btree (queue, held, id) WHERE (NOT reviewed);
CREATE UNIQUE INDEX consumer_jobs_work_key ON consumer_jobs USING btree (work_key) WHERE (work_key IS NOT NULL);
CREATE INDEX consumer_keys_expiry ON consumer_keys USING btree (expires_at);
CREATE INDEX consumer_schedule_failures_expiry ON consumer_schedule_failures USING btree (expires_at);
CREATE INDEX consumer_schedule_failures_latest ON consumer_schedule_failures USING btree (kind, failed_at, name) WHERE (failed_at IS NOT NULL);
CREATE INDEX consumer_schedule_pauses_expiry ON consumer_schedule_pauses USING btree (expires_at);
CREATE INDEX consumer_schedule_positions_expiry ON consumer_schedule_positions USING btree (expires_at);
CREATE INDEX consumer_schedule_progress_due ON consumer_schedule_progress USING btree (lane, due_at, name) WHERE (due_at IS NOT NULL);
CREATE INDEX consumer_schedules_number ON consumer_schedules USING btree (number, name);
CREATE INDEX consumer_tracking_field_d7ed01d93de3 ON consumer_tracking_records USING btree (consumer_field_key(
CASE
    WHEN (has_payload AND (exact_job IS NULL)) THEN (job #> ARRAY['payload'::text, 'n'::text])
    ELSE '""'::json
END), seq) WHERE (NOT removed);
CREATE INDEX consumer_tracking_records_marker ON consumer_tracking_records USING btree (id) WHERE (marker IS NOT NULL);
CREATE INDEX consumer_tracking_records_seq ON consumer_tracking_records USING btree (seq) WHERE ((NOT removed) AND (seq > 0));
CREATE INDEX consumer_tracking_records_state ON consumer_tracking_records USING btree (process, state, seq, type) WHERE (NOT removed);
CREATE INDEX consumer_tracking_records_sweep ON consumer_tracking_records USING btree (sweep_at) WHERE (sweep_at IS NOT NULL);
CREATE INDEX consumer_tracking_stale_due ON consumer_tracking_stale USING btree (process, due_at) WHERE isfinite(due_at);
CREATE INDEX consumer_unique_jobs_due ON consumer_unique_jobs USING btree (process, due_at, owner, key) WHERE (due_at IS NOT NULL);
CREATE INDEX consumer_workflow_edges_step ON consumer_workflow_edges USING btree (run, step, need) WHERE (need > 0);
CREATE INDEX consumer_workflow_steps_signal_due ON consumer_workflow_steps USING btree (signal_due_at, run, step) WHERE (signal_due_at IS NOT NULL);
CREATE INDEX consumer_workflow_unpublished_due ON consumer_workflow_unpublished USING btree (process, leased_until, run, step, revision) WHERE (leased_until IS NOT NULL);
CREATE INDEX consumer_workflow_withdrawn_due ON consumer_workflow_withdrawn USING btree (process, due_at, run, step, revision) WHERE (due_at IS NOT NULL);
CREATE INDEX consumer_workflow_withdrawn_expiry ON consumer_workflow_withdrawn USING btree (expires_at);
CREATE INDEX consumer_workflows_active ON consumer_workflows USING btree (active_order, run) WHERE (active_order IS NOT NULL);
CREATE INDEX consumer_workflows_awaiting ON consumer_workflows USING btree (awaiting_order, run) WHERE (awaiting_order IS NOT NULL);
CREATE INDEX consumer_workflows_created ON consumer_workflows USING btree (created_at, run) WHERE (created_at IS NOT NULL);
CREATE INDEX consumer_workflows_due ON consumer_workflows USING btree (due_at, run) WHERE (due_at IS NOT NULL);
CREATE INDEX consumer_workflows_id ON consumer_workflows USING btree (id, created_at, run) WHERE (created_at IS NOT NULL);
CREATE INDEX consumer_workflows_stalled ON consumer_workflows USING btree (created_at, stalled_at, run) WHERE ((created_at IS NOT NULL) AND (stalled_at IS NOT NULL));
CREATE INDEX consumer_workflows_state ON consumer_workflows USING btree (state, created_at, run) WHERE (created_at IS NOT NULL);
CREATE INDEX consumer_workflows_work ON consumer_workflows USING btree (work_leased_until, run) WHERE (work_leased_until IS NOT NULL);
CREATE TRIGGER consumer_jobs_hold BEFORE INSERT ON consumer_jobs FOR EACH ROW WHEN (((NOT new.reviewed) AND ((POSITION(('\x22756e697175654b657922'::bytea) IN (new.body)) + POSITION(('\x226465626f756e63654b657922'::bytea) IN (new.body))) > 0))) EXECUTE FUNCTION consumer_jobs_hold();
CREATE TRIGGER consumer_jobs_notify BEFORE INSERT ON consumer_jobs FOR EACH ROW EXECUTE FUNCTION consumer_jobs_notify();
CREATE TRIGGER consumer_jobs_priority BEFORE INSERT ON consumer_jobs FOR EACH ROW WHEN ((new.direct AND (new.priority = 0) AND (POSITION(('\x227072696f7269747922'::bytea) IN (new.body)) > 0))) EXECUTE FUNCTION consumer_jobs_priority();
CREATE TRIGGER consumer_tracking_deleted AFTER DELETE ON consumer_tracking_records REFERENCING OLD TABLE AS deleted FOR EACH STATEMENT EXECUTE FUNCTION consumer_tracking_deleted();
CREATE TRIGGER consumer_tracking_truncated AFTER TRUNCATE ON consumer_tracking_records FOR EACH STATEMENT EXECUTE FUNCTION consumer_tracking_deleted();
