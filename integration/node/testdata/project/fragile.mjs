// An application whose connection stays broken once it is lost. It also runs on the released library.
import { Worker } from "goconsumer";

let connected = true;
const worker = new Worker();
worker.handle("break", () => {
  connected = false;
});
worker.handle("query", () => {
  if (!connected) throw new Error("the connection is closed");
});
await worker.run();
