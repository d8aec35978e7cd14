import { InjectQueue } from "@nestjs/bullmq";
import { Controller, Get, Param, ParseIntPipe, Post } from "@nestjs/common";
import type { Queue } from "bullmq";

@Controller()
export class OrdersController {
  constructor(
    @InjectQueue("orders") private readonly orders: Queue,
    @InjectQueue("video") private readonly video: Queue<string>,
  ) {}

  @Get("up")
  up(): number {
    return process.pid;
  }

  @Post("orders/:id")
  async order(@Param("id", ParseIntPipe) id: number): Promise<void> {
    await this.orders.add("close", { app: process.env.APP_NAME, id });
  }

  @Post("video/:name")
  async encode(@Param("name") name: string): Promise<void> {
    await this.video.add("encode", name);
  }
}
