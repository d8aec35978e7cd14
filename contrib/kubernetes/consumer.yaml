transports:
  broker: {url: "${BROKER_URL}"}

processes:
  orders: {transport: broker, queue: orders}

handlers:
  "order.*": {http: {url: "http://shop:8080/jobs"}}

admin: {listen: "0.0.0.0:9090", token: "${CONSUMER_TOKEN}"}
