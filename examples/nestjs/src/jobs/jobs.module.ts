// Connects the methods that have @JobHandler to a Worker. Copy this file into your application.
import { Injectable, Module, type OnModuleInit, type Type } from "@nestjs/common";
import { ContextIdFactory, DiscoveryModule, DiscoveryService, MetadataScanner, ModuleRef, Reflector } from "@nestjs/core";
import { type Job, Worker } from "goconsumer";

/** Marks a provider's method as the handler for a job type, or a pattern with *. */
export const JobHandler = Reflector.createDecorator<string>();

type Handlers = Record<string, (job: Job) => unknown>;

@Injectable()
class JobsExplorer implements OnModuleInit {
  constructor(
    private readonly worker: Worker,
    private readonly discovery: DiscoveryService,
    private readonly scanner: MetadataScanner,
    private readonly reflector: Reflector,
    private readonly modules: ModuleRef,
  ) {}

  onModuleInit(): void {
    for (const provider of this.discovery.getProviders()) {
      const prototype = provider.metatype?.prototype ?? null;
      for (const method of this.scanner.getAllMethodNames(prototype)) {
        const pattern = this.reflector.get(JobHandler, prototype[method]);
        if (!pattern) continue;
        this.worker.handle(pattern, async (job) => {
          const instance: Handlers = provider.isDependencyTreeStatic() ? provider.instance : await this.resolve(provider.token as Type, job);
          return await instance[method](job);
        });
      }
    }
  }

  /** Creates a request-scoped provider for one job, which is its REQUEST. */
  private resolve(token: Type, job: Job): Promise<Handlers> {
    const context = ContextIdFactory.create();
    this.modules.registerRequestByContextId(job, context);
    return this.modules.resolve(token, context, { strict: false });
  }
}

@Module({ imports: [DiscoveryModule], providers: [Worker, JobsExplorer], exports: [Worker] })
export class JobsModule {}
