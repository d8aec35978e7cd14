CREATE TABLE IF NOT EXISTS consumer_outbox (
    id         bigint GENERATED ALWAYS AS IDENTITY,
    process    varchar(255) COLLATE "C" NOT NULL,
    job        text NOT NULL,
    delay_ms   bigint NOT NULL DEFAULT 0,
    created_at timestamptz NOT NULL DEFAULT clock_timestamp() CHECK (isfinite(created_at)),
    PRIMARY KEY (process, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

CREATE TABLE IF NOT EXISTS consumer_outbox_rejected (
    id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    process     varchar(255) NOT NULL,
    job         text NOT NULL,
    delay_ms    bigint NOT NULL,
    created_at  timestamptz NOT NULL,
    error       text NOT NULL,
    rejected_at timestamptz NOT NULL DEFAULT clock_timestamp()
);

-- Transactions that send NOTIFY commit one at a time. The lock, which nobody waits for,
-- lets only one open transaction send it. Relays find the other rows by polling.
CREATE OR REPLACE FUNCTION consumer_outbox_notify() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended('consumer_outbox_notify', TG_RELID::bigint)) THEN
        NOTIFY consumer_outbox;
    END IF;
    RETURN NULL;
END
$$;

CREATE OR REPLACE TRIGGER consumer_outbox_notify AFTER INSERT ON consumer_outbox
    FOR EACH STATEMENT EXECUTE FUNCTION consumer_outbox_notify();
