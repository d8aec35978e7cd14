// The resident worker, which the host starts. It loads the application without its HTTP server.
import { ConsoleLogger } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Worker } from "goconsumer";
import { AppModule } from "./app.module";

async function main(): Promise<void> {
  // The host reads the level of a JSON record.
  const app = await NestFactory.createApplicationContext(AppModule, { logger: new ConsoleLogger({ json: true }) });
  await app.get(Worker).run();
  await app.close();
}

void main();
