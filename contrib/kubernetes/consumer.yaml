transports:
  broker: {url: "${BROKER_URL}"}
  store: {url: "${STORE_URL}"} # a Redis or PostgreSQL, which may be the broker

state: {transport: store}
tracking: {transport: store}

defaults:

processes:
  orders: {transport: broker, queue: orders}

handlers:
  "order.*": {http: {url: "http://shop:8080/jobs"}}

admin: {listen: "0.0.0.0:9090", token: "${CONSUMER_TOKEN}"}
