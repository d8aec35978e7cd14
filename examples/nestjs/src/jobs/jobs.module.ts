// Connects the methods that have @JobHandler to a Worker. Copy this file into your application.
import { Injectable, Module, type OnModuleInit, type Type } from "@nestjs/common";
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
          return await instance[method](argument);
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

@Module({ imports: [DiscoveryModule], providers: [Worker, JobsExplorer], exports: [Worker] })
export class JobsModule {}
