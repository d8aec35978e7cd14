-- The number of jobs for each process, type and state that has any. It includes the changes that are not
-- collected yet, none of which is of a transaction below $1.
SELECT process, type, state, sum(jobs)::bigint AS jobs
FROM (
    SELECT process, type, state, jobs FROM {schema}.consumer_tracking_counts
    UNION ALL
    SELECT moved.* FROM {schema}.consumer_tracking_changes, unnest(processes, types, states, deltas) AS moved
    WHERE xid >= $1::text::xid8
) parts
GROUP BY process, type, state
HAVING sum(jobs) > 0
