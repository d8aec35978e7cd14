-- Locks the next $4 keys of queue $1 whose turn it is, and notes those of the highest priority for the next statements.
-- $2 the time from which to read each priority, $3 keys to pass over, $5 the lease
-- Returns their number, their priority and their earliest turn.
WITH locked AS MATERIALIZED (
    SELECT turn.* FROM unnest('{3,2,1,0,-1}'::smallint[], $2::timestamptz[]) AS start (level, turn_at), LATERAL (
        SELECT id, priority, turn_at FROM {schema}.consumer_job_keys
        WHERE queue = $1 AND priority = start.level AND turn_at BETWEEN start.turn_at AND now() AND isfinite(turn_at)
            AND claim IS NULL AND key <> ALL ($3::text[])
        ORDER BY turn_at LIMIT $4 FOR NO KEY UPDATE SKIP LOCKED) turn
    WHERE EXISTS (SELECT FROM {schema}.consumer_leases WHERE id = $5 AND NOT closed)
        AND NOT EXISTS (SELECT FROM {schema}.consumer_paused_queues WHERE queue = $1)
    LIMIT $4)
SELECT count(*), coalesce(max(priority), 0)::smallint, coalesce(min(turn_at), now()),
    set_config('consumer.keys', coalesce(array_agg(id), '{}')::text, true) IS NULL
FROM locked WHERE priority = (SELECT max(priority) FROM locked)
