transports:
  redis: {url: "${REDIS_URL}"}
processes:
  bench: {transport: redis, queue: bench}
handlers:
  noop: {worker: {command: ["${PYTHON}", ours.py], count: "${PROCESSES}", concurrency: "${CONCURRENCY:-1}"}}
