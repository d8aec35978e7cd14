-- Inserts the first rows of new ids. $1 has the number of each entry in the write.
WITH new AS MATERIALIZED (
    SELECT entry, {values} FROM (SELECT unnest($1::int[]) AS entry, {arrays}) arguments
), written AS (
    INSERT INTO {schema}.consumer_tracking_records ({columns})
    SELECT {columns} FROM new
    ON CONFLICT DO NOTHING
    RETURNING id
)
-- The later statements of the write leave out the entries whose ids turn out to exist.
SELECT set_config('consumer.conflicts', concat_ws(',', nullif(current_setting('consumer.conflicts', true), ''), string_agg(entry::text, ',')), true)
FROM new
WHERE (SELECT count(*) FROM written) < cardinality($1::int[]) AND id NOT IN (SELECT id FROM written)
