-- One row for each write to the records, until a host collects it into the next two tables. That takes about a second.
CREATE TABLE IF NOT EXISTS consumer_tracking_changes (
    xid           xid8 NOT NULL DEFAULT pg_current_xact_id(), -- The transaction of the write.
    id            bigint GENERATED ALWAYS AS IDENTITY,        -- Orders the writes of one transaction.
    event_count   bigint NOT NULL DEFAULT 0,                  -- The number of its events.
    worked_micros bigint NOT NULL DEFAULT 0,                  -- The run time of the attempts that it has ended.
    processes     text[],                                     -- With types and states, names the counts that it changes.
    types         text[],                                     -- See processes.
    states        text[],                                     -- See processes.
    deltas        bigint[],                                   -- The change of each of those counts.
    events        bytea NOT NULL DEFAULT '',                  -- Internal: its events.
    PRIMARY KEY (xid, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

-- The numbers of records, up to the last collected change. SELECT consumer_count_records('consumer_tracking_records') rebuilds them.
CREATE TABLE IF NOT EXISTS consumer_tracking_counts (
    process text COLLATE "C" NOT NULL, -- As in consumer_tracking_records.
    type    text COLLATE "C" NOT NULL, -- As in consumer_tracking_records.
    state   text COLLATE "C" NOT NULL, -- As in consumer_tracking_records.
    jobs    bigint NOT NULL,           -- The records that are not removed.
    PRIMARY KEY (process, type, state)
) WITH (fillfactor = 50);

-- The latest 20,000 events, for subscribers. Each row has those that were collected together.
CREATE TABLE IF NOT EXISTS consumer_tracking_events (
    position            bigint PRIMARY KEY, -- The Unix microsecond of the collection.
    previous            bigint NOT NULL,    -- The position of the row before, by which a subscriber notices a gap.
    total_events        bigint NOT NULL,    -- All events up to this row.
    total_worked_micros bigint NOT NULL,    -- The run time of all attempts up to this row.
    events              bytea NOT NULL      -- Internal: the events.
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

-- Events are gone within seconds on a busy server, so compression would not pay.
ALTER TABLE consumer_tracking_changes ALTER events SET STORAGE EXTERNAL;

ALTER TABLE consumer_tracking_events ALTER events SET STORAGE EXTERNAL;

-- Makes the counts agree with the records, while hosts go on. It appends the difference that one snapshot shows.
CREATE OR REPLACE FUNCTION consumer_count_records(records regclass) RETURNS void LANGUAGE plpgsql SET enable_seqscan = on AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(records::oid::int, 1);
    EXECUTE format('INSERT INTO %1$s.consumer_tracking_changes (processes, types, states, deltas)
        SELECT array_agg(process), array_agg(type), array_agg(state), array_agg(delta) FROM (
            SELECT process, type, state, sum(jobs) AS delta FROM (
                SELECT process, type, state, count(*) AS jobs FROM %2$s WHERE NOT removed GROUP BY process, type, state
                UNION ALL SELECT process, type, state, -jobs FROM %1$s.consumer_tracking_counts
                UNION ALL SELECT process, type, state, -delta
                FROM %1$s.consumer_tracking_changes, unnest(processes, types, states, deltas) AS moved (process, type, state, delta)
            ) parts GROUP BY process, type, state HAVING sum(jobs) <> 0
        ) differences HAVING count(*) > 0', (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = records), records);
END
$$;

-- Keeps the counts and logs right whoever deletes records.
CREATE OR REPLACE FUNCTION consumer_tracking_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        EXECUTE format('TRUNCATE %1$I.consumer_tracking_logs, %1$I.consumer_tracking_stale', TG_TABLE_SCHEMA);
        EXECUTE format('SELECT %I.consumer_count_records($1)', TG_TABLE_SCHEMA) USING TG_RELID::regclass;
        RETURN NULL;
    END IF;
    IF EXISTS (SELECT FROM deleted WHERE marker IS NOT NULL) THEN
        EXECUTE format('DELETE FROM %I.consumer_tracking_stale WHERE id IN (SELECT id FROM deleted WHERE marker IS NOT NULL)', TG_TABLE_SCHEMA);
    END IF;
    IF EXISTS (SELECT FROM deleted WHERE NOT removed) THEN
        EXECUTE format('INSERT INTO %I.consumer_tracking_changes (processes, types, states, deltas)
            SELECT array_agg(process), array_agg(type), array_agg(state), array_agg(-jobs)
            FROM (SELECT process, type, state, count(*) AS jobs FROM deleted WHERE NOT removed GROUP BY process, type, state) lists', TG_TABLE_SCHEMA);
        EXECUTE format('DELETE FROM %1$I.consumer_tracking_logs WHERE ctid = ANY (ARRAY(SELECT line.ctid FROM deleted,
            LATERAL (SELECT ctid FROM %1$I.consumer_tracking_logs WHERE id = deleted.id AND slot = deleted.slot OFFSET 0) line
            WHERE deleted.has_logs))', TG_TABLE_SCHEMA);
    END IF;
    RETURN NULL;
END
$$;

CREATE OR REPLACE TRIGGER consumer_tracking_deleted AFTER DELETE ON consumer_tracking_records
    REFERENCING OLD TABLE AS deleted FOR EACH STATEMENT EXECUTE FUNCTION consumer_tracking_deleted();

CREATE OR REPLACE TRIGGER consumer_tracking_truncated AFTER TRUNCATE ON consumer_tracking_records
    FOR EACH STATEMENT EXECUTE FUNCTION consumer_tracking_deleted();

-- Adds the records of new job ids in an application's transaction, and returns their number. It must not fail that
-- transaction. So it adds none for a user who may only insert jobs, or where a known id would be a serialization failure.
CREATE OR REPLACE FUNCTION consumer_add_records(records regclass, new_records json) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    changes text := (SELECT format('%s.consumer_tracking_changes', relnamespace::regnamespace) FROM pg_class WHERE oid = records);
    added bigint;
BEGIN
    IF NOT (has_table_privilege(records, 'INSERT') AND has_table_privilege(records, 'SELECT') AND has_table_privilege(changes, 'INSERT'))
        OR current_setting('transaction_isolation') <> 'read committed' THEN
        RETURN 0;
    END IF;
    EXECUTE format('WITH new AS MATERIALIZED (
            SELECT * FROM json_to_recordset($1) AS new (id text, long_id text, process text, type text, state text, priority integer,
                attempt bigint, max_attempts bigint, job text, exact_job text, has_payload boolean, has_meta boolean, created_at timestamptz,
                updated_at timestamptz, run_at timestamptz, due_at timestamptz, sweep_at timestamptz, revision bigint, control text, events text)
        ), written AS (
            INSERT INTO %s (id, long_id, process, type, state, priority, attempt, max_attempts, job, exact_job, has_payload, has_meta,
                created_at, updated_at, run_at, due_at, sweep_at, revision, control)
            SELECT id, long_id, process, type, state, priority, attempt, max_attempts, job::json, decode(exact_job, ''base64''), has_payload, has_meta,
                created_at, updated_at, run_at, due_at, sweep_at, revision, control::json
            FROM new ON CONFLICT DO NOTHING RETURNING id
        ), noted AS (
            INSERT INTO %s (event_count, events, processes, types, states, deltas)
            SELECT count(*), string_agg(decode(events, ''base64''), ''''), array_agg(process), array_agg(type), array_agg(state), array_agg(1)
            FROM new WHERE id IN (SELECT id FROM written) HAVING count(*) > 0
        ) SELECT count(*) FROM written', records, changes) INTO added USING new_records;
    RETURN added;
END
$$;

-- This ends the conversion of the records of release 0.4.0.
DO $$
BEGIN
    IF to_regclass('consumer_tracking_unconverted') IS NULL THEN
        RETURN;
    ELSIF EXISTS (SELECT FROM consumer_tracking_unconverted) THEN
        RAISE WARNING 'the tracking records are not converted yet: run consumer db migrate';
        RETURN;
    END IF;
    PERFORM setval(pg_get_serial_sequence('consumer_tracking_records', 'seq'), greatest(max(last_seq), (SELECT max(seq) FROM consumer_tracking_records), 0) + 1, false)
    FROM consumer_tracking_writes;
    INSERT INTO consumer_tracking_changes (worked_micros) SELECT worked_micros FROM consumer_tracking_writes ORDER BY position DESC LIMIT 1;
    PERFORM consumer_count_records('consumer_tracking_records');
    DROP FUNCTION IF EXISTS consumer_tracking_converting CASCADE;
    DROP TABLE consumer_tracking_unconverted, consumer_tracking_writes, consumer_tracking_compaction, consumer_tracking_fields, consumer_tracking_terms;
END
$$;

-- Whoever may use the older tables may use the new ones.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN SELECT acl.* FROM pg_class, aclexplode(relacl) acl WHERE oid = 'consumer_tracking_logs'::regclass AND grantee <> relowner LOOP
        EXECUTE format('GRANT %s ON consumer_tracking_records, consumer_tracking_changes, consumer_tracking_events TO %s',
            granted.privilege_type, CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
    END LOOP;
END
$$;
