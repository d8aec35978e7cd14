-- This ends a statement whose table "filed" has the key_id and due_at of new filed jobs. It makes sure that each of
-- their keys has a row, and locks that until the commit, so that keys_tidy.sql leaves it alone. The usual lock is the
-- weakest, which neither a claim nor another publisher waits for.
-- $1 queue, $2 key ids, $3 keys, $4 priorities
wanted AS MATERIALIZED (
    SELECT key_id AS id, min(due_at) AS from_at FROM filed WHERE key_id IS NOT NULL GROUP BY key_id),
shared AS MATERIALIZED (
    SELECT known.id FROM wanted, LATERAL (
        SELECT id FROM {schema}.consumer_job_keys WHERE id = wanted.id AND from_at <= wanted.from_at AND NOT idle FOR KEY SHARE) known),
added AS (
    INSERT INTO {schema}.consumer_job_keys AS known (id, queue, key, priority, turn_at, from_at)
    SELECT id, $1, key, priority, clock_timestamp(), from_at - interval '1 second' FROM (
        SELECT id, min(key) AS key, min(priority) AS priority, min(from_at) AS from_at FROM (
            SELECT id, NULL AS key, NULL AS priority, from_at FROM wanted WHERE id NOT IN (SELECT id FROM shared)
            UNION ALL
            SELECT *, NULL FROM unnest($2::uuid[], $3::text[], $4::smallint[])) parts
        GROUP BY id HAVING count(from_at) > 0 ORDER BY id) missing
    ON CONFLICT (id) DO UPDATE SET from_at = least(known.from_at, excluded.from_at), idle = false,
        turn_at = CASE WHEN known.idle THEN excluded.turn_at ELSE known.turn_at END)
SELECT count(*) FROM filed
