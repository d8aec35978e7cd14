# `consumer config show` prints every effective value.

# The URL scheme selects the transport. The default URLs match compose.yaml.
transports:
  redis:
    url: ${REDIS_URL:-redis://127.0.0.1:6379/0}
  # To add a broker, name it here, and give its name to a process as its transport:
  # rabbit: {url: "amqp://guest:guest@127.0.0.1:5672/"}

# Values for every process that does not set them.
defaults:
  log_success: true

# Named consumers.
processes:
  job-redis:
    transport: redis
    queue: consumer-shop-uq4e

# Handlers by job type, in addition to those registered in Go.
handlers:
  "demo.*": {log: {}}
  # mail.send: {http: {url: "http://127.0.0.1:8080/jobs"}}
  # report.export: {exec: {command: [./export.sh]}}

# state holds hosts, history, workflows, schedules and limits. tracking keeps a record of each job.
state: {transport: redis, prefix: "consumer-shop-uq4e:state"}
tracking: {transport: redis, prefix: "consumer-shop-uq4e:tracking"}

# Dashboard, REST API, health checks and Prometheus metrics.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}

# Post to a Slack or Mattermost webhook when a problem opens and when it ends.
# notify: {url: "${NOTIFY_URL}"}
