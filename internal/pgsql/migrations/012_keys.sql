-- A process with ordering: key or fair_by files each due job under its key. It sets key_id, and moves due_at
-- 365,000 days into the past. So it finds the jobs that are not filed yet without a further index, and
-- a worker without these options still runs the filed ones.
--
-- Writers queue behind a statement that waits for a lock, but a try must outlast their open transactions. So the tries
-- grow from 0.1 to 1.6 s, and each is followed by a pause of four times its length. The first lock only stops autovacuum.
-- "consumer db migrate" builds the index of a large table afterwards, without blocking them.
DO $$
BEGIN
    IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'consumer_jobs'::regclass AND attname = 'key_id') THEN
        RETURN;
    END IF;
    LOCK consumer_jobs IN SHARE UPDATE EXCLUSIVE MODE;
    FOR try IN 0..19 LOOP
        DECLARE
            usual_timeout text := current_setting('lock_timeout');
            wait_ms integer := 100 * 2 ^ (try % 5);
        BEGIN
            PERFORM set_config('lock_timeout', wait_ms::text, true);
            ALTER TABLE consumer_jobs ADD key_id uuid;
            PERFORM set_config('lock_timeout', usual_timeout, true);
            IF pg_relation_size('consumer_jobs') < 8 * 1024 * 1024 THEN
                CREATE INDEX consumer_jobs_key ON consumer_jobs (key_id, due_at, id) WHERE key_id IS NOT NULL;
            END IF;
            RETURN;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_sleep(4 * wait_ms / 1000.0);
        END;
    END LOOP;
    RAISE lock_not_available USING MESSAGE = 'a backup or an open transaction has been using consumer_jobs for a minute: migrate again when it has ended';
END
$$;

COMMENT ON COLUMN consumer_jobs.key_id IS 'The row of consumer_job_keys under which the job was last filed.';

-- The keys that have filed jobs, once for each priority. They take turns.
CREATE TABLE IF NOT EXISTS consumer_job_keys (
    id         uuid PRIMARY KEY,               -- A hash of queue, priority and key. It is the key_id of its jobs.
    turn_at    timestamptz NOT NULL,           -- Orders the turns. The key has none before this time.
    from_at    timestamptz NOT NULL,           -- None of its jobs has an earlier due_at.
    claim      bigint,                         -- The claim of an ordering key's running job.
    blocked_at timestamptz,                    -- When its first job first failed, under retry_order: strict.
    priority   smallint NOT NULL,              -- As in consumer_jobs.
    idle       boolean NOT NULL DEFAULT false, -- All its jobs are running, so a new one gives it a turn at once.
    queue      text COLLATE "C" NOT NULL,      -- The queue of a process, not its name.
    key        text COLLATE "C" NOT NULL,      -- The key as the jobs have it. A long one is cut and hashed.
    held_job   text                            -- The id of the job that has returned to its front to wait.
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 10000);

-- The condition holds for every row. It keeps lookups by id on the primary key.
CREATE INDEX IF NOT EXISTS consumer_job_keys_turn ON consumer_job_keys (queue, priority, turn_at) WHERE isfinite(turn_at);

CREATE INDEX IF NOT EXISTS consumer_job_keys_blocked ON consumer_job_keys (queue, blocked_at) WHERE blocked_at IS NOT NULL;

-- The claims of filed jobs, until those are settled. Recovery finds the jobs of a crashed worker here.
CREATE TABLE IF NOT EXISTS consumer_job_claims (
    id    bigint NOT NULL,           -- The claim of its rows in consumer_jobs.
    owner bigint NOT NULL,           -- The id of a lease.
    queue text COLLATE "C" NOT NULL, -- The queue of a process, not its name.
    jobs  bigint[] NOT NULL,         -- The ids of those rows.
    keys  uuid[] NOT NULL,           -- The key_id of each of them.
    PRIMARY KEY (queue, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

-- A claim lasts for moments, so compression would not pay.
ALTER TABLE consumer_job_claims ALTER jobs SET STORAGE EXTERNAL, ALTER keys SET STORAGE EXTERNAL;

-- Whoever may use the table of leases may use the new ones.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN SELECT acl.* FROM pg_class, aclexplode(relacl) acl WHERE oid = 'consumer_leases'::regclass AND grantee <> relowner LOOP
        EXECUTE format('GRANT %s ON consumer_job_keys, consumer_job_claims TO %s',
            granted.privilege_type, CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
    END LOOP;
END
$$;
