import process from "node:process";
import { Client } from "./goconsumer/index.js";

const client = new Client(process.env.CONSUMER_URL ?? "http://127.0.0.1:9090");
const job = await client.publish({ type: "order.close", payload: { id: 7 } });
console.log("closed order", (await client.wait(job)).closed);
