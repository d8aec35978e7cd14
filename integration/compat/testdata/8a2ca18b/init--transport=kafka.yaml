# `consumer config show` prints every effective value.

# The URL scheme selects the transport. The default URLs match compose.yaml.
transports:
  redis:
    url: ${REDIS_URL:-redis://127.0.0.1:6379/0}
  kafka:
    url: ${KAFKA_URL:-kafka://127.0.0.1:9092}
  # To add a broker, name it here, and give its name to a process as its transport:
  # rabbit: {url: "amqp://guest:guest@127.0.0.1:5672/"}

# Values for every process that does not set them.
defaults:
  log_success: true

# Named consumers.
processes:
  job-kafka:
    transport: kafka
    queue: consumer-shop-xehg
    # A partition has one reader, so this is the most hosts that get jobs.
    kafka: {group: consumer-shop-xehg, partitions: 8}

# Handlers by job type, in addition to those registered in Go.
handlers:
  "demo.*": {log: {}}
  # mail.send: {http: {url: "http://127.0.0.1:8080/jobs"}}
  # report.export: {exec: {command: [./export.sh]}}

# state holds hosts, history, workflows, schedules and limits. tracking keeps a record of each job.
state: {transport: redis, prefix: "consumer-shop-xehg:state"}
tracking: {transport: redis, prefix: "consumer-shop-xehg:tracking"}

# Dashboard, REST API, health checks and Prometheus metrics.
admin:
  listen: ${CONSUMER_LISTEN:-127.0.0.1:9090}

# Post to a Slack or Mattermost webhook when a problem opens and when it ends.
# notify: {url: "${NOTIFY_URL}"}
