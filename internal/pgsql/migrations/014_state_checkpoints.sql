-- The latest checkpoints of unfinished jobs, from which they continue after a crash.
CREATE TABLE IF NOT EXISTS consumer_checkpoints (
    key        text COLLATE "C" PRIMARY KEY, -- The process, and a hash of the job's id, type, payload and publish.
    owner      text COLLATE "C" NOT NULL,    -- The run that has written it.
    started_at timestamptz NOT NULL,         -- The start of that run. An earlier run cannot write.
    created_ms bigint NOT NULL,              -- When the job was created, in Unix milliseconds, or 0 if it does not say.
    saves      bigint NOT NULL,              -- The number of saves up to this one.
    returns    bigint NOT NULL,              -- 0, or one more than the runs that may count as crashes.
    value      bytea NOT NULL,               -- JSON, or empty if it is cleared. Read it with convert_from(value, 'UTF8').
    expires_at timestamptz NOT NULL          -- The row counts as deleted from then on.
) WITH (fillfactor = 50);

-- Saves a checkpoint in a handler's transaction. The error keeps a worker that has lost the job from committing.
CREATE OR REPLACE FUNCTION consumer_rewrite_job(jobs regclass, id bigint, claim bigint, body bytea) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    rewritten bigint;
BEGIN
    EXECUTE format('UPDATE %s SET body = $3, direct = false WHERE id = $1 AND claim = $2 AND owner <> 0', jobs)
        USING id, claim, body;
    GET DIAGNOSTICS rewritten = ROW_COUNT;
    IF rewritten = 0 THEN
        RAISE EXCEPTION 'this worker has lost the job' USING ERRCODE = 'object_not_in_prerequisite_state';
    END IF;
END
$$;

-- Whoever may use the older tables may use the new one.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN SELECT acl.* FROM pg_class, aclexplode(relacl) acl WHERE oid = 'consumer_workflow_steps'::regclass AND grantee <> relowner LOOP
        EXECUTE format('GRANT %s ON consumer_checkpoints TO %s',
            granted.privilege_type, CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
    END LOOP;
END
$$;
