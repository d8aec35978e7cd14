transports:
  nats: {url: "${NATS_URL:-nats://127.0.0.1:4222}"} # nats-server -js

processes:
  job-nats:
    transport: nats
    queue: orders
    nats: {ack_wait: 10s, replicas: "${NATS_REPLICAS:-1}"}

handlers:
  "demo.*": {log: {}}
