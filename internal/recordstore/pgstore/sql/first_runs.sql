-- Starts or completes first attempts without a read of their records, and returns the positions of the runs that it has stored.
-- $1 is the time of the write. The other arguments have an element for each run, and are named below.
WITH written AS (
    UPDATE {schema}.consumer_tracking_records stored SET
        state            = CASE WHEN run.succeeded THEN 'complete' ELSE 'active' END,
        progress_percent = CASE WHEN run.succeeded THEN 100 ELSE 0 END,
        finished_at      = CASE WHEN run.succeeded THEN run.finished_at END,
        step_at          = CASE WHEN NOT run.succeeded THEN run.started_at END,
        sweep_at         = CASE WHEN NOT run.succeeded THEN run.due_at END,
        attempt = 1, step = 1, reason = NULL, updated_at = $1,
        started_at = run.started_at, due_at = run.due_at, max_attempts = run.max_attempts,
        attempts = run.attempts::json, result = nullif(run.result, '')::json, control = nullif(run.control, '')::json
    FROM (
        SELECT *, finished_at <> 'epoch' AS succeeded, CASE WHEN earlier_attempts = '' THEN 'inactive' ELSE 'active' END AS earlier_state
        FROM (SELECT unnest($2::int[]) AS position, unnest($3::text[]) AS id, unnest($4::text[]) AS process, unnest($5::text[]) AS type,
            unnest($6::bigint[]) AS revision, unnest($7::bigint[]) AS max_attempts,
            unnest($8::timestamptz[]) AS started_at, unnest($9::timestamptz[]) AS finished_at, unnest($10::timestamptz[]) AS due_at,
            unnest($11::text[]) AS earlier_attempts, unnest($12::text[]) AS attempts, unnest($13::text[]) AS result,
            unnest($14::bytea[]) AS events, unnest($15::int[]) AS event_count, unnest($16::bigint[]) AS worked_micros,
            unnest($17::text[]) AS control, unnest($18::text[]) AS earlier_publishes) arguments
    ) run,
    -- The LIMIT forces one index lookup for each run. A join could read the whole table instead.
    LATERAL (SELECT ctid FROM {schema}.consumer_tracking_records WHERE id = run.id AND slot = 0 LIMIT 1) found
    -- IS TRUE leaves the ctid as the only way to find a row.
    WHERE {settings} AND stored.ctid = found.ctid AND (
        stored.revision = run.revision AND stored.process = run.process AND stored.type = run.type
        -- The record is as its publisher has left it, or as the start of this very run has.
        AND stored.state = run.earlier_state AND coalesce(stored.attempts::text, '') = run.earlier_attempts
        AND (stored.step = 0 OR (stored.step = 1 AND stored.step_at <= run.started_at))
        AND stored.error IS NULL AND stored.result IS NULL AND (stored.progress_done, stored.progress_total, stored.progress_percent) = (0, 0, 0)
        -- Another publish, a cancellation and a lock all show in the column control, before the address.
        -- Only a job with a publishId lists its own publish there.
        AND CASE earlier_publishes WHEN '' THEN stored.control IS NULL OR starts_with(stored.control::text, '{"address":')
            ELSE stored.control::text = earlier_publishes || '}' OR starts_with(stored.control::text, earlier_publishes || ',"address":') END
        AND NOT (stored.shared OR stored.removed OR stored.cancelled)
    ) IS TRUE
    RETURNING run.position, stored.process, stored.type, run.earlier_state, stored.state, run.events, run.event_count, run.worked_micros
), noted AS (
    INSERT INTO {schema}.consumer_tracking_changes (events, event_count, worked_micros, processes, types, states, deltas)
    SELECT runs.*, counts.*
    FROM (SELECT string_agg(events, '' ORDER BY position) AS events, sum(event_count), sum(worked_micros) FROM written) runs, (
        -- Each record leaves the count of one state and joins that of another.
        SELECT array_agg(process) || array_agg(process), array_agg(type) || array_agg(type),
            array_agg(earlier_state) || array_agg(state), array_agg(-jobs) || array_agg(jobs)
        FROM (SELECT process, type, earlier_state, state, count(*) AS jobs FROM written GROUP BY process, type, earlier_state, state) moves
    ) counts
    WHERE runs.events IS NOT NULL
)
SELECT ARRAY(SELECT position FROM written)
