-- Moves committed changes into the counts and the log of events. Only the owner of the lock $1 does so, which
-- gives the log one order. A change that commits late is simply collected later.
--
-- No change of a transaction below $2 is left. That bound passes over the dead rows that an old snapshot keeps.
-- The statement takes up to $3 changes, and stops after the one that reaches $3 events.
WITH advisory_lock AS MATERIALIZED (
    SELECT pg_try_advisory_xact_lock($1::text::regclass::oid::int, 0) AS taken
), pending AS MATERIALIZED (
    SELECT ctid, xid, sum(event_count) OVER (ROWS UNBOUNDED PRECEDING) - event_count < $3::bigint AS fits
    FROM (SELECT ctid, xid, event_count FROM {schema}.consumer_tracking_changes
        WHERE xid >= $2::text::xid8 AND (SELECT taken FROM advisory_lock) ORDER BY xid, id LIMIT $3::bigint) oldest
), collected AS (
    DELETE FROM {schema}.consumer_tracking_changes WHERE ctid = ANY (ARRAY(SELECT ctid FROM pending WHERE fits))
    RETURNING *
), counted AS (
    INSERT INTO {schema}.consumer_tracking_counts AS stored (process, type, state, jobs)
    SELECT process, type, state, sum(delta) FROM collected, unnest(processes, types, states, deltas) AS moved (process, type, state, delta)
    GROUP BY process, type, state HAVING sum(delta) <> 0
    ON CONFLICT (process, type, state) DO UPDATE SET jobs = stored.jobs + excluded.jobs
), logged AS (
    -- The position comes from the clock, so that one that a failover has lost does not come again.
    INSERT INTO {schema}.consumer_tracking_events (position, previous, total_events, total_worked_micros, events)
    SELECT greatest(last.position + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint), coalesce(last.position, 0),
        coalesce(last.total_events, 0) + batch.event_count, coalesce(last.total_worked_micros, 0) + batch.worked_micros, batch.events
    FROM (SELECT string_agg(events, '' ORDER BY xid, id) AS events, sum(event_count) AS event_count, sum(worked_micros) AS worked_micros FROM collected) batch
    LEFT JOIN (SELECT position, total_events, total_worked_micros FROM {schema}.consumer_tracking_events ORDER BY position DESC LIMIT 1) last ON true
    WHERE batch.event_count > 0 OR batch.worked_micros <> 0
)
SELECT (SELECT count(*) FROM collected), (SELECT count(*) = $3::bigint OR bool_or(NOT fits) IS TRUE FROM pending) AS has_more,
    pg_snapshot_xmin(pg_current_snapshot())::text::bigint
