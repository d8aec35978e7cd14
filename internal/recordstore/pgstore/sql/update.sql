-- Replaces the first rows of known ids. $1 has the number of each entry in the write. $2 and $3 have the
-- ctid and the version that the row had when it was read.
WITH written AS (
    UPDATE {schema}.consumer_tracking_records stored SET {assignments},
        job = CASE WHEN new.job IS NOT NULL OR new.removed THEN new.job ELSE stored.job END,
        exact_job = CASE WHEN new.job IS NOT NULL OR new.removed THEN new.exact_job ELSE stored.exact_job END
    FROM (
        SELECT entry, row_ctid, version, {values}
        FROM (SELECT unnest($1::int[]) AS entry, unnest($2::text[]::tid[]) AS row_ctid, unnest($3::xid[]) AS version, {arrays}) arguments
    ) new
    -- IS TRUE leaves the ctid as the only way to find a row.
    WHERE {settings} AND stored.ctid = new.row_ctid AND (stored.xmin = new.version AND stored.id = new.id) IS TRUE
    RETURNING new.entry
)
-- The later statements of the write leave out the entries that have changed since they were read.
SELECT set_config('consumer.conflicts', concat_ws(',', nullif(current_setting('consumer.conflicts', true), ''), string_agg(entry::text, ',')), true)
FROM unnest($1::int[]) entry
WHERE (SELECT count(*) FROM written) < cardinality($1::int[]) AND entry NOT IN (SELECT entry FROM written)
