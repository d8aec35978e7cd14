-- Claims jobs of the keys that keys_choose.sql has locked. As a statement of its own, it sees all that their previous
-- claims and settlements have done. The keys share $4 jobs evenly. An ordering key gives at most $9, and none behind
-- a job that is locked or not waiting.
-- $1 queue, $2 lease, $3 claim, $5 most bytes, $6 whether the queue is ordered, $7 limited keys, $8 their limits
WITH chosen AS MATERIALIZED (SELECT current_setting('consumer.keys')::uuid[] AS ids),
turn AS MATERIALIZED (
    SELECT known.*, $6::boolean AND key <> '' AS is_ordered,
        least($4::int / cardinality(ids) + (position <= $4::int % cardinality(ids))::int, ($8::int[])[array_position($7::text[], key COLLATE "default")]) AS share
    FROM chosen, unnest(ids) WITH ORDINALITY AS next (id, position), LATERAL (
        SELECT ctid, id, key, from_at FROM {schema}.consumer_job_keys WHERE id = next.id OFFSET 0) known),
offered AS MATERIALIZED (
    SELECT turn.ctid AS key_ctid, is_ordered, job.ctid, row_number() OVER (ROWS UNBOUNDED PRECEDING) AS position,
        sum(size) OVER (ROWS UNBOUNDED PRECEDING) - size AS bytes_before
    FROM turn LEFT JOIN LATERAL (
        SELECT ctid, octet_length(body) AS size FROM {schema}.consumer_jobs
        WHERE key_id = turn.id AND due_at >= turn.from_at AND due_at < {filed_until} AND (is_ordered OR owner IS NULL)
        ORDER BY due_at, id LIMIT CASE WHEN is_ordered THEN $9::int ELSE share END) job ON true),
locked AS MATERIALIZED (
    SELECT ctid FROM {schema}.consumer_jobs
    WHERE ctid = ANY (ARRAY(SELECT ctid FROM offered WHERE bytes_before < $5)) AND owner IS NULL FOR UPDATE SKIP LOCKED),
gap AS MATERIALIZED (
    SELECT key_ctid, position FROM offered WHERE is_ordered AND bytes_before < $5 AND ctid NOT IN (SELECT ctid FROM locked)),
claimed AS (
    UPDATE {schema}.consumer_jobs SET owner = $2, claim = $3
    WHERE ctid = ANY (ARRAY(SELECT ctid FROM offered WHERE ctid IN (SELECT ctid FROM locked) IS TRUE
        AND (SELECT true FROM gap WHERE key_ctid = offered.key_ctid AND position < offered.position LIMIT 1) IS NULL))
    RETURNING {row_columns}, key_id),
-- The keys that were beyond the limit in bytes keep their turn.
served AS (
    UPDATE {schema}.consumer_job_keys SET idle = false, held_job = CASE WHEN $6 THEN held_job END, blocked_at = CASE WHEN $6 THEN blocked_at END,
        claim = CASE WHEN $6 AND key <> '' AND id IN (SELECT key_id FROM claimed) THEN $3::bigint END,
        turn_at = CASE WHEN $6 AND key <> '' AND id IN (SELECT key_id FROM claimed) THEN turn_at ELSE clock_timestamp() END
    WHERE ctid = ANY (ARRAY(SELECT key_ctid FROM offered WHERE bytes_before IS NULL OR bytes_before < $5))),
noted AS (
    INSERT INTO {schema}.consumer_job_claims (id, owner, queue, jobs, keys)
    SELECT $3, $2, $1, array_agg(id), array_agg(key_id) FROM claimed HAVING count(*) > 0)
SELECT * FROM claimed
