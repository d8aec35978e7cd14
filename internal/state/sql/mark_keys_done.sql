-- Marks the keys $1 as done by the jobs $2, for the times $3, with the notes $4. A key that is done already keeps its job and note.
INSERT INTO {schema}.consumer_keys AS stored (key, done, owner, job_id, expires_at)
SELECT unnest($1::text[]), true, unnest($4::text[]), unnest($2::text[]), now() + unnest($3::interval[])
ON CONFLICT (key) DO UPDATE SET
    done = true,
    owner = CASE WHEN stored.done AND stored.expires_at > now() THEN stored.owner ELSE excluded.owner END,
    job_id = CASE WHEN stored.done AND stored.expires_at > now() THEN stored.job_id ELSE excluded.job_id END,
    expires_at = excluded.expires_at
