transports:
  broker: {url: "${BROKER_URL}"} # redis://…, amqp://… or kafka://…

defaults: # lease and session_timeout are how soon the jobs of a killed worker go to another; RabbitMQ knows at once
  redis: {lease: 5s}
  kafka: {session_timeout: 10s, group: orders, partitions: 8}

processes:
  orders:
    transport: broker
    queue: orders
