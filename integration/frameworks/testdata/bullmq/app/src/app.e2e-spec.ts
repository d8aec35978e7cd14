// The application's own tests. Jest does not exit if they leave a handle open.
import { afterEach, beforeEach, expect, test } from "@jest/globals";
import { getQueueToken } from "@nestjs/bullmq";
import type { INestApplication } from "@nestjs/common";
import { Test } from "@nestjs/testing";
import type { Queue } from "bullmq";
import { io } from "socket.io-client";
import { AppModule } from "./app.module";
import { notes, until } from "./notes";

let app: INestApplication;

beforeEach(async () => {
  const module = await Test.createTestingModule({ imports: [AppModule] }).compile();
  app = module.createNestApplication();
  await app.listen(0, "127.0.0.1");
});

afterEach(() => app.close());

test("a processor sends news to a browser", async () => {
  const browser = io(await app.getUrl(), { transports: ["websocket"], reconnection: false });
  await until("the browser is connected", () => browser.connected);
  const news = new Promise((resolve) => browser.once("news", resolve));
  await app.get<Queue>(getQueueToken("chat")).add("announce", "hello");
  expect(await news).toBe("hello");
  browser.close();
});

test("an order is closed while the clock runs", async () => {
  await fetch(`${await app.getUrl()}/orders/7`, { method: "POST" });
  await until("the order is closed", () => notes("orders").length > 0);
  await until("the cron method has run", () => notes("timers").includes(`cron ${process.pid}`));
  expect(notes("orders")).toEqual(["e2e 7 release-1"]);
});
