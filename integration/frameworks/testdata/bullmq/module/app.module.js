// The root module that consumer-nestjs loads. One of its databases refuses connections, and the other never answers.
const { setTimeout: sleep } = require("node:timers/promises");
const { Inject, Module } = require("@nestjs/common");
const { BullModule, Processor, WorkerHost } = require("goconsumer/nestjs");

class Mail extends WorkerHost {}
Processor("mail", { limiter: process.env.LIMITER ? JSON.parse(process.env.LIMITER) : undefined })(Mail);
Inject("refusing")(Mail, undefined, 0);

const databases = [
  { provide: "refusing", useFactory: () => Promise.reject(new Error("the database is down")) },
  { provide: "silent", useFactory: () => sleep(600_000) },
];
const providers = process.env.PROCESSOR_FACTORY ? [{ provide: "made", useFactory: () => sleep(200, new Mail()) }] : [Mail, ...databases];

const root = BullModule.forRootAsync({
  extraProviders: [{ provide: "connection", useFactory: () => sleep(20, JSON.parse(process.env.CONNECTION)) }],
  inject: ["connection"],
  useFactory: (options) => {
    const connection = options.cluster ? new (require("ioredis").Cluster)(options.cluster) : options;
    return { connection, prefix: process.env.APP_NAME };
  },
});

class AppModule {}
Module({ imports: [root, BullModule.registerQueue({ name: "mail" }, { name: "other" })], providers })(AppModule);

module.exports = { AppModule };
