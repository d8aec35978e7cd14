-- Deletes the counts that are zero, and the events from the position $2 on that are not among the latest $3.
-- It returns the position of the oldest ones that stay.
WITH advisory_lock AS MATERIALIZED (
    SELECT pg_try_advisory_xact_lock($1::text::regclass::oid::int, 0) AS taken
), zeros AS (
    DELETE FROM {schema}.consumer_tracking_counts WHERE jobs = 0 AND (SELECT taken FROM advisory_lock)
), kept AS MATERIALIZED (
    SELECT position FROM {schema}.consumer_tracking_events
    WHERE position >= $2 AND (SELECT taken FROM advisory_lock)
        AND total_events > (SELECT total_events FROM {schema}.consumer_tracking_events ORDER BY position DESC LIMIT 1) - $3::bigint
    ORDER BY position LIMIT 1
), trimmed AS (
    DELETE FROM {schema}.consumer_tracking_events WHERE position >= $2 AND position < (SELECT position FROM kept)
)
SELECT position FROM kept
