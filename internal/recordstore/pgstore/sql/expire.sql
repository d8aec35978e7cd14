-- Deletes the expired ones among the next records of the process $1 in the state $2. It reads up to $4 records after
-- the number $3, and stops after the number $9 or $5 bytes.
-- The time is $6, and the retention $7. Without one, each record has its own.
WITH advisory_lock AS MATERIALIZED (
    SELECT pg_try_advisory_xact_lock($8::text::regclass::oid::int, 0) AS taken
), oldest AS (
    SELECT ctid, seq, slot, coalesce(long_id, id) AS id, created_at, due_at,
        CASE state WHEN 'inactive' THEN updated_at ELSE finished_at END AS retained_since,
        -- The rules decide about these: a cancellation may have to stay.
        shared OR marker IS NOT NULL AS is_special,
        coalesce(pg_column_size(job), 0) + coalesce(pg_column_size(result), 0) + CASE WHEN has_logs THEN 8192 ELSE 0 END AS size
    FROM {schema}.consumer_tracking_records
    WHERE process = $1 AND state = $2 AND NOT removed AND seq > $3 AND seq <= $9 AND (SELECT taken FROM advisory_lock)
    ORDER BY seq LIMIT $4
), sized AS MATERIALIZED (
    SELECT *, retained_since + retention <= $6 AS has_expired, sum(size) OVER (ROWS UNBOUNDED PRECEDING) - size < $5::bigint AS fits
    FROM oldest, coalesce(nullif($7::interval, '0'), make_interval(secs => extract(epoch FROM due_at - retained_since))) AS retention
), deleted AS (
    -- A trigger adjusts the counts, and deletes the logs.
    DELETE FROM {schema}.consumer_tracking_records WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM {schema}.consumer_tracking_records
        WHERE ctid = ANY (ARRAY(SELECT ctid FROM sized WHERE fits AND has_expired AND NOT is_special))
        FOR UPDATE SKIP LOCKED))
)
SELECT (SELECT taken FROM advisory_lock),
    coalesce(max(seq), 0),
    -- No record after a young one can have expired.
    (SELECT count(*) < $4 AND bool_and(fits) IS NOT FALSE FROM sized) OR bool_or(NOT has_expired AND created_at + retention > $6) IS TRUE,
    count(*) FILTER (WHERE NOT has_expired AND created_at + retention <= $6),
    min(retained_since + retention) FILTER (WHERE NOT has_expired),
    array_agg(id) FILTER (WHERE has_expired AND is_special),
    array_agg(slot) FILTER (WHERE has_expired AND is_special)
FROM sized WHERE fits
