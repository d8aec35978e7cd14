-- Writes the rows after the first of ids that were published to several processes. The lock on the first
-- row covers them. $1 has the number of each entry in the write.
WITH new AS MATERIALIZED (
    SELECT entry, {values} FROM (SELECT unnest($1::int[]) AS entry, {arrays}) arguments WHERE {accepted}
), updated AS (
    UPDATE {schema}.consumer_tracking_records stored SET {assignments},
        job = CASE WHEN new.job IS NOT NULL OR new.removed THEN new.job ELSE stored.job END,
        exact_job = CASE WHEN new.job IS NOT NULL OR new.removed THEN new.exact_job ELSE stored.exact_job END
    FROM new, LATERAL (SELECT ctid FROM {schema}.consumer_tracking_records WHERE id = new.id AND slot = new.slot LIMIT 1) found
    WHERE stored.ctid = found.ctid
    RETURNING new.id, new.slot
)
INSERT INTO {schema}.consumer_tracking_records (seq, {columns})
SELECT seq, {columns} FROM new WHERE (id, slot) NOT IN (SELECT id, slot FROM updated)
