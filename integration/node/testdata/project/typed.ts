import { type Client, Fail, FakeClient, type Job, type Middleware, type NewJob, Outbox, PostgresQueue, type Publisher, Worker } from "goconsumer";

const timed: Middleware = (job, next) => (job.signal.aborted ? Promise.reject(new Fail("late")) : next());
const worker = new Worker();
worker.use(timed);
worker.handle("double", (job: Job<{ n: number }>) => job.payload.n * 2);
// @ts-expect-error the payload has no such member
worker.handleBulk<{ n: number }>("rows", (jobs) => jobs.map((job) => job.payload.missing));

const client: Client = new FakeClient(worker);
const job: NewJob = { type: "double", payload: { n: 7 } };
export const publishers: Publisher[] = [client, new Outbox(async () => {}, { dialect: "mysql" }), new PostgresQueue(async () => {}, "q", { schema: "jobs" })];
// @ts-expect-error a job needs a type
export const untyped: NewJob = { payload: {} };

client.publish(job).then(async (ref) => console.log("total", await client.wait(ref)));
