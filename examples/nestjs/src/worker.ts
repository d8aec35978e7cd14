// The resident worker, which the host starts. It loads the application without its HTTP server.
import { runWorker } from "goconsumer/nestjs";
import { AppModule } from "./app.module";

void runWorker(AppModule);
