-- Leases each of the keys $1 to its owner in $2, unless the key is done or another owner has it.
INSERT INTO {schema}.consumer_keys AS stored (key, done, owner, job_id, expires_at)
SELECT unnest($1::text[]), false, unnest($2::text[]), '', now() + $3::interval
ON CONFLICT (key) DO UPDATE SET done = false, owner = excluded.owner, job_id = '', expires_at = excluded.expires_at
WHERE stored.expires_at <= clock_timestamp() OR NOT stored.done AND stored.owner = excluded.owner
