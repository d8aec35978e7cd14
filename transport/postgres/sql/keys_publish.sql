-- Inserts jobs, and files those that are due. In an ordered queue, they wait for the intake if earlier jobs do.
-- $5 bodies, $6 priorities, $7 delays in microseconds, $8 the key id of each job that is due, $9 whether the queue is ordered
WITH intake AS MATERIALIZED (
    SELECT $9::boolean AND EXISTS (SELECT FROM {each_level}, LATERAL (
        SELECT FROM {schema}.consumer_jobs WHERE queue = $1 AND priority = level
            AND due_at BETWEEN {filed_until} AND statement_timestamp() AND coalesce(owner, 0) = 0 LIMIT 1) job) AS goes_first),
filed AS (
    INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, key_id, direct, reviewed)
    SELECT $1, body, priority,
        CASE WHEN key_id IS NULL OR goes_first THEN clock_timestamp() + delay * interval '1 microsecond' ELSE clock_timestamp() - {shift} END,
        CASE WHEN NOT goes_first THEN key_id END, false, true
    FROM intake, unnest($5::bytea[], $6::smallint[], $7::bigint[], $8::uuid[]) AS job (body, priority, delay, key_id)
    RETURNING key_id, due_at),
