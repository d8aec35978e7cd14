import { Injectable } from "@nestjs/common";
import { DataSource } from "typeorm";

// Shows in the table which code has closed an order.
const release = "release-1";

@Injectable()
export class Ledger {
  constructor(private readonly database: DataSource) {}

  async record(orderId: number): Promise<void> {
    await this.database.query("INSERT INTO done (id, release) VALUES ($1, $2)", [orderId, release]);
  }
}
