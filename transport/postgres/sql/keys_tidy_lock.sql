-- Locks those of some keys that have no waiting job, and notes them for keys_tidy.sql. It skips a key that a publisher
-- is adding to. With the probability $2 it also takes any other key, whose from_at then advances.
-- $1 the key ids, or NULL for those of keys_choose.sql
SELECT set_config('consumer.keys', ARRAY(
    SELECT known.id FROM unnest(coalesce($1::uuid[], nullif(current_setting('consumer.keys', true), '')::uuid[])) AS given (id), LATERAL (
        SELECT id FROM {schema}.consumer_job_keys known WHERE id = given.id AND claim IS NULL AND (random() < $2::float8 OR (
            SELECT true FROM {schema}.consumer_jobs
            WHERE key_id = known.id AND due_at >= known.from_at AND due_at < {filed_until} AND coalesce(owner, 0) = 0
            ORDER BY due_at, id LIMIT 1) IS NULL)
        FOR UPDATE SKIP LOCKED) known)::text, true) IS NULL
