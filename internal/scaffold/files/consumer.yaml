# The URLs match compose.yaml. Start the brokers with `docker compose up --wait`, then:
#
#   consumer run --process=job-amqp          (add --embedded to run without a broker)
#   consumer publish --process=job-amqp --type=demo.hello
#
# `consumer config show` prints every effective value.

# Broker endpoints. The URL scheme selects the transport.
transports:
  redis:
    url: ${REDIS_URL:-redis://127.0.0.1:6379/0}
  rabbit:
    url: ${AMQP_URL:-amqp://guest:guest@127.0.0.1:5672/}
    # Optional. Lets workers detect policies that would delete jobs.
    management: ${AMQP_MANAGEMENT_URL:-http://127.0.0.1:15672}
  kafka:
    url: ${KAFKA_URL:-kafka://127.0.0.1:9092}
  # For PostgreSQL, enable this entry and job-postgres, then run `consumer db migrate`.
  # postgres: {url: "${POSTGRES_URL:-postgres://consumer:consumer@127.0.0.1:5432/consumer}"}

# Values for every process that does not set them.
defaults:
  concurrency: 16
  handler_timeout: 2m
  retry: {max_attempts: 5, base_delay: 1s}
  # If jobs of one type keep failing, they wait instead of becoming dead letters.
  circuit_breaker: {by: type}
  log_success: true

# Named consumers. To switch broker, change a process's transport.
processes:
  job-redis: {transport: redis, queue: orders}
  job-amqp: {transport: rabbit, queue: orders}
  job-kafka: {transport: kafka, queue: orders}
  # job-postgres: {transport: postgres, queue: orders}

# Handlers by job type, in addition to those registered in Go.
handlers:
  "demo.*": {log: {}}
  # mail.send: {http: {url: "http://127.0.0.1:8080/jobs"}}
  # report.export: {exec: {command: [./export.sh]}}
  # "image.*": {worker: {command: [php, worker.php], count: 4}}

# Dashboard, REST API, health checks and Prometheus metrics.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}

# Hold workflows, schedules, limits and unique keys in Redis or PostgreSQL.
# state: {transport: redis}

# Record the state, progress and result of each job.
# tracking: {transport: redis, retention: 24h}
