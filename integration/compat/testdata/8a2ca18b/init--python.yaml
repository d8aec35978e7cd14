# `consumer config show` prints every effective value.

# The URL scheme selects the transport. The default URLs match compose.yaml.
transports:
  redis:
    url: ${REDIS_URL:-redis://127.0.0.1:6379/0}
  rabbit:
    url: ${AMQP_URL:-amqp://guest:guest@127.0.0.1:5672/}
    management: ${AMQP_MANAGEMENT_URL-http://127.0.0.1:15672}
  kafka:
    url: ${KAFKA_URL:-kafka://127.0.0.1:9092}
  # To add a broker, name it here, and give its name to a process as its transport:
  # postgres: {url: "postgres://consumer:consumer@127.0.0.1:5432/consumer?search_path=consumer_shop_irsm"}

# Values for every process that does not set them.
defaults:
  log_success: true

# Named consumers. A disabled one runs only if --process names it.
processes:
  job-redis:
    transport: redis
    queue: consumer-shop-irsm
  job-amqp:
    transport: rabbit
    queue: consumer-shop-irsm
    enabled: false
  job-kafka:
    transport: kafka
    queue: consumer-shop-irsm
    # A partition has one reader, so this is the most hosts that get jobs.
    kafka: {group: consumer-shop-irsm, partitions: 8}
    enabled: false

# Each worker runs one job at a time. SIGHUP restarts them with new code.
handlers:
  "*": {worker: {command: [python3, worker.py], count: 4, max_jobs: 10000}}

# state holds hosts, history, workflows, schedules and limits. tracking keeps a record of each job.
state: {transport: redis, prefix: "consumer-shop-irsm:state"}
tracking: {transport: redis, prefix: "consumer-shop-irsm:tracking"}

# Dashboard, REST API, health checks and Prometheus metrics.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}

# Post to a Slack or Mattermost webhook when a problem opens and when it ends.
# notify: {url: "${NOTIFY_URL}"}
