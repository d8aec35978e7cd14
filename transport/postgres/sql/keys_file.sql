-- Files the rows that the intake has read, unless they have changed since. It waits for a locked row, because a later
-- job of its key must not be filed first.
-- $5 row ids in ascending order, $6 their due times, $7 their key ids, $8 their priorities
WITH locked AS MATERIALIZED (
    SELECT job.id FROM unnest($5::bigint[], $6::timestamptz[]) AS read (id, due_at), LATERAL (
        SELECT id FROM {schema}.consumer_jobs WHERE id = read.id AND due_at = read.due_at AND coalesce(owner, 0) = 0 FOR UPDATE) job),
filed AS (
    UPDATE {schema}.consumer_jobs job SET key_id = ($7::uuid[])[width_bucket(id, $5::bigint[])], priority = ($8::smallint[])[width_bucket(id, $5::bigint[])],
        due_at = greatest(due_at, '2000-01-01 00:00+00') - {shift}
    WHERE id = ANY (ARRAY(SELECT id FROM locked))
    RETURNING key_id, due_at),
