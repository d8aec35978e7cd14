CREATE TABLE notes (id serial, subject text NOT NULL, note text NOT NULL, at timestamptz DEFAULT clock_timestamp());
CREATE TABLE failed_jobs (
    id serial, uuid text UNIQUE, connection text, queue text, payload text, exception text, failed_at timestamp
);
CREATE TABLE job_batches (
    id text PRIMARY KEY, name text, total_jobs integer, pending_jobs integer, failed_jobs integer,
    failed_job_ids text, options text, cancelled_at integer, created_at integer, finished_at integer
);
CREATE TABLE jobs (
    id bigserial PRIMARY KEY, queue text, payload text, attempts smallint,
    reserved_at integer, available_at integer, created_at integer
);
