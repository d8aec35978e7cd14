export { Outbox };
import type { JobRef, NewJob } from "./client.cjs";
export type Dialect = "postgresql" | "mysql";
export type Query = (sql: string, values: any[]) => PromiseLike<unknown>;
/** Inserts jobs, which a host publishes once the transaction has committed. It never commits or rolls back. */
declare class Outbox {
    #private;
    /**
     * @param {{query(sql: string, values: any[]): unknown} | Query} connection of pg or mysql2, a TypeORM EntityManager or QueryRunner, or a function that runs a statement
     * @param {{process?: string, dialect?: Dialect}} [options] process is for jobs that name none; dialect is for a function
     */
    constructor(connection: {
        query(sql: string, values: any[]): unknown;
    } | Query, { process, dialect }?: {
        process?: string;
        dialect?: Dialect;
    });
    /**
     * Inserts one job. A failed insert throws the driver's own error.
     * @param {NewJob} job
     * @returns {Promise<JobRef>}
     */
    publish(job: NewJob): Promise<JobRef>;
    /**
     * Inserts any number of jobs, or none if one of them is invalid.
     * @param {Iterable<NewJob>} jobs
     * @returns {Promise<JobRef[]>}
     */
    publishBatch(jobs: Iterable<NewJob>): Promise<JobRef[]>;
}
