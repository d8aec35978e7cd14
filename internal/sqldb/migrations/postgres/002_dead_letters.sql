CREATE TABLE IF NOT EXISTS consumer_dead_letters (
    id        bigint GENERATED ALWAYS AS IDENTITY,
    process   varchar(255) COLLATE "C" NOT NULL,
    job_id    varchar(255) COLLATE "C" NOT NULL,
    job_type  varchar(255) COLLATE "C" NOT NULL,
    reason    varchar(255) COLLATE "C" NOT NULL,
    error     text NOT NULL,
    failed_at bigint NOT NULL, -- Unix seconds
    record    text NOT NULL,
    PRIMARY KEY (process, id)
);

CREATE INDEX IF NOT EXISTS consumer_dead_letters_job_id ON consumer_dead_letters (process, job_id);

CREATE INDEX IF NOT EXISTS consumer_dead_letters_job_type ON consumer_dead_letters (process, job_type, id);

CREATE INDEX IF NOT EXISTS consumer_dead_letters_reason ON consumer_dead_letters (process, reason, id);

CREATE INDEX IF NOT EXISTS consumer_dead_letters_failed_at ON consumer_dead_letters (process, failed_at);
