# Start Redis with `docker compose up --wait redis`, then:
#
#   consumer run --all          (add --embedded to run without a broker)
#
# `consumer config show` prints every effective value.

transports:
  redis:
    url: ${REDIS_URL:-redis://127.0.0.1:6379/0}
  # PostgreSQL can replace Redis: change each `transport: redis`, then run `consumer db migrate`.
  # postgres: {url: "${POSTGRES_URL:-postgres://consumer:consumer@127.0.0.1:5432/consumer}"}

processes:
  jobs:
    transport: redis
    queue: jobs
    handler_timeout: 2m
    retry: {max_attempts: 5, base_delay: 1s}
    # If jobs of one type keep failing, they wait instead of becoming dead letters.
    circuit_breaker: {by: type}
    log_success: true

# Each worker runs one job at a time. SIGHUP restarts them with new code.
handlers:
  "*": {worker: {command: [COMMAND], count: 4, max_jobs: 10000}}

# Holds workflows, schedules, limits and unique keys.
state: {transport: redis}

# Records state, progress and results. The client's wait and cancel need it.
tracking: {transport: redis, retention: 24h}

# The dashboard, and the REST API that the client uses.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}
