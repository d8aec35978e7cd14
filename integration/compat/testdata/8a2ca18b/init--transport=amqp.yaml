# `consumer config show` prints every effective value.

# The URL scheme selects the transport. The default URLs match compose.yaml.
transports:
  redis:
    url: ${REDIS_URL:-redis://127.0.0.1:6379/0}
  rabbit:
    url: ${AMQP_URL:-amqp://guest:guest@127.0.0.1:5672/}
    management: ${AMQP_MANAGEMENT_URL-http://127.0.0.1:15672}
  # To add a broker, name it here, and give its name to a process as its transport:
  # postgres: {url: "postgres://consumer:consumer@127.0.0.1:5432/consumer?search_path=consumer_shop_3ghr"}

# Values for every process that does not set them.
defaults:
  log_success: true

# Named consumers.
processes:
  job-amqp:
    transport: rabbit
    queue: consumer-shop-3ghr

# Handlers by job type, in addition to those registered in Go.
handlers:
  "demo.*": {log: {}}
  # mail.send: {http: {url: "http://127.0.0.1:8080/jobs"}}
  # report.export: {exec: {command: [./export.sh]}}

# state holds hosts, history, workflows, schedules and limits. tracking keeps a record of each job.
state: {transport: redis, prefix: "consumer-shop-3ghr:state"}
tracking: {transport: redis, prefix: "consumer-shop-3ghr:tracking"}

# Dashboard, REST API, health checks and Prometheus metrics.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}

# Post to a Slack or Mattermost webhook when a problem opens and when it ends.
# notify: {url: "${NOTIFY_URL}"}
