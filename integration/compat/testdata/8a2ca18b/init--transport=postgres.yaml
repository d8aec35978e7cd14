# `consumer config show` prints every effective value.

# The URL scheme selects the transport. The default URLs match compose.yaml.
transports:
  # search_path names a schema for the tables of this project. Add it to your own URL too.
  postgres:
    url: ${POSTGRES_URL:-postgres://consumer:consumer@127.0.0.1:5432/consumer?search_path=consumer_shop_t2h3}
  # To add a broker, name it here, and give its name to a process as its transport:
  # rabbit: {url: "amqp://guest:guest@127.0.0.1:5672/"}

# Values for every process that does not set them.
defaults:
  log_success: true

# Named consumers.
processes:
  job-postgres:
    transport: postgres
    queue: consumer-shop-t2h3

# Handlers by job type, in addition to those registered in Go.
handlers:
  "demo.*": {log: {}}
  # mail.send: {http: {url: "http://127.0.0.1:8080/jobs"}}
  # report.export: {exec: {command: [./export.sh]}}

# state holds hosts, history, workflows, schedules and limits. tracking keeps a record of each job.
state: {transport: postgres}
tracking: {transport: postgres}

# Dashboard, REST API, health checks and Prometheus metrics.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}

# Post to a Slack or Mattermost webhook when a problem opens and when it ends.
# notify: {url: "${NOTIFY_URL}"}
