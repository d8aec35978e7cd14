import { BullModule } from "@nestjs/bullmq";
import { Module } from "@nestjs/common";
import { ScheduleModule } from "@nestjs/schedule";
import { ChatGateway, ChatProcessor } from "./chat";
import { Clock } from "./clock";
import { FeaturesController } from "./features.controller";
import { HourlyProcessor, LimitsController, PacedProcessor } from "./limits";
import { MailProcessor } from "./mail.processor";
import { OrdersController } from "./orders.controller";
import { OrdersProcessor, VideoProcessor } from "./orders.processor";
import { ReportsProcessor, TenantProcessor } from "./reports.processor";

@Module({
  imports: [
    ScheduleModule.forRoot(),
    BullModule.forRootAsync({
      useFactory: async () => ({
        connection: { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) },
        prefix: process.env.APP_NAME,
      }),
    }),
    BullModule.registerQueue({ name: "orders", defaultJobOptions: { removeOnComplete: true } }, { name: "video" }, { name: "tenant" }),
    BullModule.registerQueue({ name: "reports" }),
    BullModule.registerQueue({ name: "chat" }, { name: "hourly" }, { name: "paced" }),
    BullModule.registerQueueAsync({ name: "mail", useFactory: () => ({ defaultJobOptions: { keepLogs: 2 } }) }),
  ],
  controllers: [FeaturesController, LimitsController, OrdersController],
  providers: [ChatGateway, ChatProcessor, Clock, HourlyProcessor, MailProcessor, OrdersProcessor, PacedProcessor, ReportsProcessor, TenantProcessor, VideoProcessor],
})
export class AppModule {}
