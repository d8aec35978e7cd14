-- Transactions that send NOTIFY commit one at a time. The lock, which nobody waits for, lets only one of those that
-- commit together send it. Workers poll once more after each notification. An assignment is cheaper than PERFORM.
CREATE OR REPLACE FUNCTION consumer_jobs_notify() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    is_sent boolean;
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended('consumer_jobs_notify', TG_RELID::bigint)) THEN
        is_sent := pg_notify('consumer_jobs', left(NEW.queue, 1000)) IS NOT NULL;
    END IF;
    RETURN NEW;
END
$$;

-- Sends the notification at the commit instead of the insert, once for each queue. A transaction then has the lock for
-- notifying only while it commits, so a long one keeps no other from notifying. A dropped trigger stays so, and any other keeps its mode.
DO $$
DECLARE
    notifying regclass;
    mode "char";
BEGIN
    FOR notifying, mode IN SELECT tgrelid, tgenabled FROM pg_trigger WHERE tgname = 'consumer_jobs_notify' AND NOT tgdeferrable
        AND tgrelid IN ('consumer_jobs'::regclass, 'consumer_job_requests'::regclass)
    LOOP
        EXECUTE format('DROP TRIGGER consumer_jobs_notify ON %s', notifying);
        EXECUTE format($trigger$
            CREATE CONSTRAINT TRIGGER consumer_jobs_notify AFTER INSERT ON %s INITIALLY DEFERRED FOR EACH ROW
            WHEN (CASE WHEN NEW.queue = current_setting('consumer.notifies', true) THEN false
                ELSE set_config('consumer.notifies', NEW.queue, true) IS NOT NULL END)
            EXECUTE FUNCTION consumer_jobs_notify()$trigger$, notifying);
        IF mode <> 'O' THEN
            EXECUTE format('ALTER TABLE %s %s TRIGGER consumer_jobs_notify',
                notifying, CASE mode WHEN 'D' THEN 'DISABLE' WHEN 'R' THEN 'ENABLE REPLICA' ELSE 'ENABLE ALWAYS' END);
        END IF;
    END LOOP;
END
$$;
