export { PostgresQueue };
import type { JobRef, NewJob } from "./client.cjs";
import type { Query } from "./outbox.cjs";
/** Inserts jobs into a queue of the PostgreSQL transport, in the application's transaction. It never commits or rolls back. */
declare class PostgresQueue {
    #private;
    /**
     * @param {{query(sql: string, values: any[]): unknown} | Query} connection of pg, a TypeORM EntityManager or QueryRunner, or a function that runs a statement
     * @param {string} queue
     * @param {{process?: string, schema?: string}} [options] the name of the queue's process defaults to that of the queue;
     *   without the schema of the transport's tables, the connection's search_path applies
     */
    constructor(connection: {
        query(sql: string, values: any[]): unknown;
    } | Query, queue: string, { process, schema, ...unknown }?: {
        process?: string;
        schema?: string;
    });
    /**
     * Inserts one job. A failed insert throws the driver's own error, unless the table is missing.
     * @param {NewJob} job
     * @returns {Promise<JobRef>}
     */
    publish(job: NewJob): Promise<JobRef>;
    /**
     * Inserts any number of jobs, or none if one of them is invalid. A duplicate of a unique job gets the id of the first job.
     * @param {Iterable<NewJob>} jobs
     * @returns {Promise<JobRef[]>}
     */
    publishBatch(jobs: Iterable<NewJob>): Promise<JobRef[]>;
}
