-- Appends what the accepted entries of a write mean for events and counts. No other writer touches that row.
-- $1 to $3 have an element for each entry, and $4 to $6 for each change of a count. $5 points into $7 to $9.
INSERT INTO {schema}.consumer_tracking_changes (events, event_count, worked_micros, processes, types, states, deltas)
SELECT entries.*, counts.*
FROM (
    SELECT string_agg(events, '') AS events, sum(event_count), sum(worked_micros)
    FROM unnest($1::bytea[], $2::int[], $3::bigint[]) WITH ORDINALITY AS written (events, event_count, worked_micros, entry)
    WHERE {accepted}
) entries, (
    SELECT array_agg(($7::text[])[list]), array_agg(($8::text[])[list]), array_agg(($9::text[])[list]), array_agg(delta)
    FROM (
        SELECT list, sum(delta) AS delta
        FROM unnest($4::int[], $5::int[], $6::int[]) AS moved (entry, list, delta)
        WHERE {accepted}
        GROUP BY list
    ) sums
) counts
WHERE entries.events IS NOT NULL
