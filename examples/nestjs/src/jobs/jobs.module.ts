// Connects the methods that have @JobHandler to a Worker. Copy this file into your application.
import { HttpException, Injectable, Module, type OnModuleInit, type Type } from "@nestjs/common";
import { ContextIdFactory, DiscoveryModule, DiscoveryService, MetadataScanner, ModuleRef } from "@nestjs/core";
import { type Job, Worker } from "goconsumer";

type Route = { pattern: string; bulk?: boolean };
type Handlers = Record<string, (argument: Job | Job[]) => unknown>;

const ROUTES = Symbol("job routes");

/** Marks a method as the handler for a job type, or a pattern with *. With bulk, it takes an array of jobs. */
export function JobHandler(pattern: string, options: { bulk?: boolean } = {}): MethodDecorator {
  return (_target, _name, { value }) => {
    const method = value as object;
    Reflect.defineMetadata(ROUTES, [...routesOf(method), { pattern, ...options }], method);
  };
}

function routesOf(method: object): Route[] {
  return Reflect.getMetadata(ROUTES, method) ?? [];
}

/** Adds the messages of a validation error, which its stack lacks, to the job's error. */
function explain(error: unknown): void {
  if (!(error instanceof HttpException)) return;
  const { message } = error.getResponse() as { message?: unknown };
  if (Array.isArray(message)) error.cause ??= message.join("; ");
}

@Injectable()
class NestWorker extends Worker {
  /**
   * Leaves the shutdown hooks to the app.close() that follows. The listener of enableShutdownHooks() would
   * run them a second time. With this one, SIGTERM makes the worker finish its jobs and return.
   */
  override async run(): Promise<void> {
    process.removeAllListeners("SIGTERM").on("SIGTERM", () => {});
    await super.run();
  }
}

@Injectable()
class JobsExplorer implements OnModuleInit {
  constructor(
    private readonly worker: Worker,
    private readonly discovery: DiscoveryService,
    private readonly scanner: MetadataScanner,
    private readonly modules: ModuleRef,
  ) {}

  onModuleInit(): void {
    for (const provider of [...this.discovery.getProviders(), ...this.discovery.getControllers()]) {
      const prototype = provider.metatype?.prototype ?? null;
      for (const method of this.scanner.getAllMethodNames(prototype)) {
        const handler = async (argument: Job | Job[]) => {
          const isSingleton = provider.isDependencyTreeStatic() && !provider.isTransient;
          const instance: Handlers = isSingleton ? provider.instance : await this.resolve(provider.token as Type, argument);
          try {
            return await instance[method](argument);
          } catch (error) {
            explain(error);
            throw error;
          }
        };
        for (const { pattern, bulk } of routesOf(prototype[method])) {
          if (bulk) this.worker.handleBulk(pattern, handler);
          else this.worker.handle(pattern, handler);
        }
      }
    }
  }

  /** Creates a provider for one call, whose argument is its REQUEST. */
  private resolve(token: Type, argument: Job | Job[]): Promise<Handlers> {
    const context = ContextIdFactory.create();
    this.modules.registerRequestByContextId(argument, context);
    return this.modules.resolve(token, context, { strict: false });
  }
}

@Module({ imports: [DiscoveryModule], providers: [{ provide: Worker, useClass: NestWorker }, JobsExplorer], exports: [Worker] })
export class JobsModule {}
