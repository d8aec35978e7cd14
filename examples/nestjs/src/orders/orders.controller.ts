import { Controller, Param, ParseIntPipe, Post } from "@nestjs/common";
import { type JobRef, Outbox } from "goconsumer";
import { DataSource } from "typeorm";

@Controller("orders")
export class OrdersController {
  constructor(private readonly database: DataSource) {}

  /** The job exists only if the transaction commits. No host has to be running. */
  @Post(":id")
  close(@Param("id", ParseIntPipe) id: number): Promise<JobRef> {
    return this.database.transaction(async (manager) => {
      // Write the order with the same manager here.
      return await new Outbox(manager, { process: "app" }).publish({ type: "order.close", payload: { id } });
    });
  }
}
