-- What each host says about one topic, such as the jobs that a limit holds back or its recent failures.
CREATE TABLE IF NOT EXISTS consumer_reports (
    kind       text COLLATE "C" NOT NULL, -- The feature that writes it.
    name       text COLLATE "C" NOT NULL, -- A process, or another part of that feature's data.
    owner      text COLLATE "C" NOT NULL, -- The writer.
    report     text NOT NULL,             -- JSON.
    written_at timestamptz NOT NULL,      -- The time of the latest write.
    expires_at timestamptz NOT NULL,      -- The row counts as deleted from then on.
    PRIMARY KEY (kind, name, owner)
) WITH (fillfactor = 50);

-- Release 0.4.0 had a table for one kind. Its hosts cannot start without that.
DO $$
BEGIN
    IF to_regclass('consumer_waiting_reports') IS NOT NULL THEN
        INSERT INTO consumer_reports SELECT 'waiting', process, owner, report, written_at, expires_at FROM consumer_waiting_reports
        ON CONFLICT DO NOTHING;
        DROP TABLE consumer_waiting_reports;
    END IF;
END
$$;
