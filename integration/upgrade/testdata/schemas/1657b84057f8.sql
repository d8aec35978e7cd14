CREATE FUNCTION consumer_outbox_notify() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended('consumer_outbox_notify', TG_RELID::bigint)) THEN
        NOTIFY consumer_outbox;
    END IF;
    RETURN NULL;
END
$$;
CREATE TABLE consumer_dead_letters (
    id bigint NOT NULL,
    process character varying(255) NOT NULL COLLATE pg_catalog."C",
    job_id character varying(255) NOT NULL COLLATE pg_catalog."C",
    job_type character varying(255) NOT NULL COLLATE pg_catalog."C",
    reason character varying(255) NOT NULL COLLATE pg_catalog."C",
    error text NOT NULL,
    failed_at bigint NOT NULL,
    record text NOT NULL
);
ALTER TABLE consumer_dead_letters ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME consumer_dead_letters_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE consumer_migrations (
    version integer NOT NULL
);
CREATE TABLE consumer_outbox (
    id bigint NOT NULL,
    process character varying(255) NOT NULL COLLATE pg_catalog."C",
    job text NOT NULL,
    delay_ms bigint DEFAULT 0 NOT NULL,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    CONSTRAINT consumer_outbox_created_at_check CHECK (isfinite(created_at))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');
ALTER TABLE consumer_outbox ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME consumer_outbox_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE consumer_outbox_rejected (
    id bigint NOT NULL,
    process character varying(255) NOT NULL,
    job text NOT NULL,
    delay_ms bigint NOT NULL,
    created_at timestamp with time zone NOT NULL,
    error text NOT NULL,
    rejected_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
ALTER TABLE consumer_outbox_rejected ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME consumer_outbox_rejected_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
ALTER TABLE ONLY consumer_dead_letters
    ADD CONSTRAINT consumer_dead_letters_pkey PRIMARY KEY (process, id);
ALTER TABLE ONLY consumer_migrations
    ADD CONSTRAINT consumer_migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY consumer_outbox
    ADD CONSTRAINT consumer_outbox_pkey PRIMARY KEY (process, id);
ALTER TABLE ONLY consumer_outbox_rejected
    ADD CONSTRAINT consumer_outbox_rejected_pkey PRIMARY KEY (id);
CREATE INDEX consumer_dead_letters_failed_at ON consumer_dead_letters USING btree (process, failed_at);
CREATE INDEX consumer_dead_letters_job_id ON consumer_dead_letters USING btree (process, job_id);
CREATE INDEX consumer_dead_letters_job_type ON consumer_dead_letters USING btree (process, job_type, id);
CREATE INDEX consumer_dead_letters_reason ON consumer_dead_letters USING btree (process, reason, id);
CREATE TRIGGER consumer_outbox_notify AFTER INSERT ON consumer_outbox FOR EACH STATEMENT EXECUTE FUNCTION consumer_outbox_notify();
