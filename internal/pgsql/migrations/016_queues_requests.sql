-- The cancellations and workflows of applications' transactions. A host carries out each one after its commit, and deletes it.
CREATE TABLE IF NOT EXISTS consumer_job_requests (
    id      bigint GENERATED ALWAYS AS IDENTITY, -- Orders the requests.
    queue   text COLLATE "C" NOT NULL,           -- The hosts of this queue look for it.
    kind    text COLLATE "C" NOT NULL,           -- cancel or workflow.
    subject text COLLATE "C" NOT NULL,           -- The id of the job or workflow, as in consumer_tracking_records.
    body    bytea NOT NULL,                      -- JSON. Read it with convert_from(body, 'UTF8').
    PRIMARY KEY (queue, kind, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

CREATE INDEX IF NOT EXISTS consumer_job_requests_subject ON consumer_job_requests (subject);

-- If this migration is repeated, the trigger may be the deferred one of 017, which cannot be replaced.
DROP TRIGGER IF EXISTS consumer_jobs_notify ON consumer_job_requests;

CREATE OR REPLACE TRIGGER consumer_jobs_notify BEFORE INSERT ON consumer_job_requests
    FOR EACH ROW EXECUTE FUNCTION consumer_jobs_notify();

-- Returns the id of the job that has the unique key of an envelope: by the state store, or among the newest jobs that wait for
-- their review. It must not fail or delay an application's transaction. So it takes no lock, and returns NULL in any
-- doubt, which leaves the decision to the review. A read would make serializable transactions conflict.
CREATE OR REPLACE FUNCTION consumer_first_job(jobs regclass, queue text, process text, body bytea) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    job json;
    unique_key text;
    stored_key text;
    first_id text;
BEGIN
    IF current_setting('transaction_isolation') = 'serializable' OR position('"uniqueKey"'::bytea IN body) = 0 THEN
        RETURN NULL;
    END IF;
    job := convert_from(body, 'UTF8')::json;
    unique_key := nullif(job #>> '{meta,uniqueKey}', '');
    IF json_typeof(job #> '{meta,uniqueKey}') NOT IN ('string', 'number') OR coalesce(job #> '{meta,replayed}', job #> '{meta,debounceKey}') IS NOT NULL THEN
        RETURN NULL;
    END IF;
    stored_key := 'unique:' || process || ':'
        || left(encode(sha256(convert_to(job ->> 'jobType', 'UTF8') || decode('ff', 'hex') || convert_to(unique_key, 'UTF8')), 'hex'), 32);
    EXECUTE format($query$
        SELECT job_id FROM (
            SELECT 0 AS place, job_id FROM %1$s.consumer_keys taken
            WHERE key = $1 AND done AND expires_at > clock_timestamp()
                -- A key with an owner lasts until its job finishes, and is freed a moment after that.
                AND (owner = '' OR NOT EXISTS (SELECT FROM %1$s.consumer_tracking_records
                    WHERE id = taken.job_id AND process = $3 AND (removed OR state IN ('complete', 'dead', 'discarded'))))
            UNION ALL
            SELECT id, job ->> 'jobId' FROM (
                SELECT id, convert_from(body, 'UTF8')::json AS job
                FROM (SELECT id, body FROM %1$s.consumer_jobs WHERE queue = ANY (ARRAY[$2]) AND held AND NOT reviewed
                    ORDER BY queue DESC, held DESC, id DESC LIMIT 200) newest
                WHERE CASE WHEN octet_length(body) <= 65536 THEN position($6 IN body) > 0 END OFFSET 0) waiting
            WHERE job ->> 'jobType' = $4 AND job #>> '{meta,uniqueKey}' = $5 AND job #> '{meta,replayed}' IS NULL
        ) candidates
        -- Longer ids, and those that start with U+FFFD, are stored in other forms.
        WHERE octet_length(job_id) BETWEEN 1 AND 300 AND position(decode('efbfbd', 'hex') IN convert_to(job_id, 'UTF8')) <> 1
            AND NOT EXISTS (SELECT FROM %1$s.consumer_job_requests WHERE subject = job_id AND kind = 'cancel')
        ORDER BY place LIMIT 1$query$, (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = jobs))
    INTO first_id USING stored_key, queue, process, job ->> 'jobType', unique_key, convert_to((job #> '{meta,uniqueKey}')::text, 'UTF8');
    RETURN first_id;
EXCEPTION WHEN data_exception OR program_limit_exceeded OR insufficient_privilege OR undefined_table THEN
    RETURN NULL;
END
$$;

-- Inserts a job, unless it is a duplicate. It then returns the id of the first job in hexadecimal UTF-8, and otherwise ''.
CREATE OR REPLACE FUNCTION consumer_insert_job(jobs regclass, queue text, process text, body bytea, priority integer, due_at timestamptz, direct boolean DEFAULT true)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    first_id text;
BEGIN
    EXECUTE format('SELECT %s.consumer_first_job($1, $2, $3, $4)', (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = jobs))
    INTO first_id USING jobs, queue, process, body;
    IF first_id IS NOT NULL THEN
        RETURN encode(convert_to(first_id, 'UTF8'), 'hex');
    END IF;
    EXECUTE format('INSERT INTO %s (queue, body, priority, due_at, direct) VALUES ($1, $2, $3, $4, $5)', jobs) USING queue, body, priority, due_at, direct;
    RETURN '';
END
$$;

-- Whoever may use the leases or the records may use the new table.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN SELECT acl.* FROM pg_class, aclexplode(relacl) acl
        WHERE oid IN ('consumer_leases'::regclass, to_regclass('consumer_tracking_records')) AND grantee <> relowner
    LOOP
        EXECUTE format('GRANT %s ON consumer_job_requests TO %s',
            granted.privilege_type, CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
    END LOOP;
END
$$;
