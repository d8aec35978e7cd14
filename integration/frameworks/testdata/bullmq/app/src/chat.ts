import { Processor, WorkerHost } from "@nestjs/bullmq";
import { WebSocketGateway, WebSocketServer } from "@nestjs/websockets";
import type { Job } from "bullmq";
import type { Server } from "socket.io";

@WebSocketGateway()
export class ChatGateway {
  @WebSocketServer() server!: Server;
}

@Processor("chat")
export class ChatProcessor extends WorkerHost {
  constructor(private readonly gateway: ChatGateway) {
    super();
  }

  async process(job: Job<string>): Promise<void> {
    this.gateway.server.emit("news", job.data);
  }
}
