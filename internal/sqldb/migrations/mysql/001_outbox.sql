CREATE TABLE IF NOT EXISTS consumer_outbox (
    id         bigint NOT NULL AUTO_INCREMENT PRIMARY KEY,
    process    varbinary(255) NOT NULL, -- varchar would ignore trailing spaces
    job        longtext NOT NULL,
    delay_ms   bigint NOT NULL DEFAULT 0,
    created_at datetime(6) NOT NULL DEFAULT (utc_timestamp(6)),
    KEY consumer_outbox_process (process, id)
) ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin;

CREATE TABLE IF NOT EXISTS consumer_outbox_rejected (
    id          bigint NOT NULL AUTO_INCREMENT PRIMARY KEY,
    process     varbinary(255) NOT NULL,
    job         longtext NOT NULL,
    delay_ms    bigint NOT NULL,
    created_at  datetime(6) NOT NULL,
    error       text NOT NULL,
    rejected_at datetime(6) NOT NULL DEFAULT (utc_timestamp(6))
) ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin;
