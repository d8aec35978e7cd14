import { Module } from "@nestjs/common";
import { TypeOrmModule } from "@nestjs/typeorm";
import { JobsModule } from "goconsumer/nestjs";
import { HealthController } from "./health.controller";
import { Ledger } from "./orders/ledger";
import { OrdersController } from "./orders/orders.controller";
import { OrderJobs } from "./orders/orders.jobs";

@Module({
  imports: [TypeOrmModule.forRoot({ type: "postgres", url: process.env.DATABASE_URL }), JobsModule],
  controllers: [HealthController, OrdersController],
  providers: [Ledger, OrderJobs],
})
export class AppModule {}
