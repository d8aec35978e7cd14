-- This undoes the shift of 012_keys. It takes only a reader's lock on consumer_jobs, so no writer waits for it.
-- With security_invoker, it shows nobody more than the table does.
CREATE OR REPLACE VIEW consumer_queued_jobs WITH (security_invoker = true) AS
SELECT id, queue, priority,
    CASE WHEN due_at >= '1000-01-01 00:00+00' AND due_at < '1500-01-01 00:00+00' THEN due_at + interval '8760000 hours' ELSE due_at END AS due_at,
    owner, crashes, body
FROM consumer_jobs;

COMMENT ON VIEW consumer_queued_jobs IS 'The rows of consumer_jobs with their true due times. In the table, a keyed queue moves due_at 365,000 days into the past.';

-- Whoever may read the table may read the view.
DO $$
DECLARE
    reader oid;
BEGIN
    FOR reader IN SELECT grantee FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        WHERE oid = 'consumer_jobs'::regclass AND privilege_type = 'SELECT'
    LOOP
        EXECUTE format('GRANT SELECT ON consumer_queued_jobs TO %s', CASE reader WHEN 0 THEN 'PUBLIC' ELSE reader::regrole::text END);
    END LOOP;
END
$$;
