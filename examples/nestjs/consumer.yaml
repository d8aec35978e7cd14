transports:
  redis: {url: "${REDIS_URL:-redis://127.0.0.1:6379}"}
databases:
  main: {url: "${DATABASE_URL}"}
outbox: {database: main}
processes:
  app: {transport: redis, queue: app}
handlers:
  "*": {worker: {command: [node, dist/worker.js], count: 1, concurrency: 100}}
