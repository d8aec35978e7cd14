-- Records a single publish, unless its id is known. It has no arrays, which for one row cost more than the insert.
WITH written AS (
    INSERT INTO {schema}.consumer_tracking_records (id, long_id, process, type, state, priority, attempt, max_attempts, job, exact_job,
        has_payload, has_meta, created_at, updated_at, run_at, due_at, sweep_at, revision, control)
    VALUES ($1, nullif($2, ''), $3, $4, $5, $6, $7, $8, $9::text::json, $10, $11, $12, $13, $14, $15, $16, $17, $18, nullif($19, '')::json)
    ON CONFLICT DO NOTHING
    RETURNING process, type, state
)
INSERT INTO {schema}.consumer_tracking_changes (events, event_count, processes, types, states, deltas)
SELECT $20, 1, ARRAY[process], ARRAY[type], ARRAY[state], '{1}' FROM written
