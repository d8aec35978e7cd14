// Replaces the example's dist/worker.js. It enables the shutdown hooks, and notes its pid, the job's end and each hook's start.
const { appendFileSync, existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { NestFactory } = require("@nestjs/core");
const { Worker } = require("goconsumer");
const { AppModule } = require("./app.module");
const { Ledger } = require("./orders/ledger");

const note = (word) => appendFileSync("notes", `${word}\n`);

async function main() {
  const app = await NestFactory.createApplicationContext(AppModule);
  app.enableShutdownHooks();
  app.get(Worker).use(async (_job, next) => {
    note(process.pid);
    app.get(Ledger).onModuleDestroy = async () => {
      note("hook");
      await sleep(3000); // outlasts the SIGTERM that the host sends 2 s after the last job
    };
    while (!existsSync("continue")) await sleep(5);
    await next();
    note("recorded");
  });
  await app.get(Worker).run();
  await app.close();
}

main();
