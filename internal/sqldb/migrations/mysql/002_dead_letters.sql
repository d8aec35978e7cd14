CREATE TABLE IF NOT EXISTS consumer_dead_letters (
    id        bigint NOT NULL AUTO_INCREMENT PRIMARY KEY,
    process   varchar(255) NOT NULL,
    job_id    varchar(255) NOT NULL,
    job_type  varchar(255) NOT NULL,
    reason    varchar(255) NOT NULL,
    error     text NOT NULL,
    failed_at bigint NOT NULL, -- Unix seconds
    record    longtext NOT NULL,
    KEY consumer_dead_letters_process (process, id),
    KEY consumer_dead_letters_job_id (process, job_id),
    KEY consumer_dead_letters_job_type (process, job_type, id),
    KEY consumer_dead_letters_reason (process, reason, id),
    KEY consumer_dead_letters_failed_at (process, failed_at)
) ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin;
