# Development brokers on their usual ports: docker compose up --wait [redis|rabbitmq|kafka|postgres]
services:
  redis:
    image: ${CONSUMER_IT_REDIS_IMAGE:-redis:8.0}
    command: [redis-server, --appendonly, "yes", --protected-mode, "no"]
    ports: ["127.0.0.1:6379:6379"]
    healthcheck: {test: [CMD, redis-cli, ping], interval: 1s, retries: 60}

  rabbitmq:
    image: ${CONSUMER_IT_RABBITMQ_IMAGE:-rabbitmq:4.0-management}
    ports: ["127.0.0.1:5672:5672", "127.0.0.1:15672:15672"]
    # Not rabbitmq-diagnostics: it runs as root and can create an .erlang.cookie that the server cannot read.
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/localhost/5672"], interval: 1s, retries: 120}

  kafka:
    image: ${CONSUMER_IT_KAFKA_IMAGE:-apache/kafka:4.3.1}
    ports: ["127.0.0.1:9092:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_LISTENERS: CLIENTS://:9092,INTERNAL://:19092,CONTROLLER://:9093
      # Clients connect through the host, so the broker needs a separate listener to reach itself.
      KAFKA_ADVERTISED_LISTENERS: CLIENTS://127.0.0.1:9092,INTERNAL://localhost:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CLIENTS:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/localhost/9092"], interval: 1s, retries: 60}

  postgres:
    image: ${CONSUMER_IT_POSTGRES_IMAGE:-postgres:18}
    ports: ["127.0.0.1:5432:5432"]
    environment: {POSTGRES_USER: consumer, POSTGRES_PASSWORD: consumer}
    # Over TCP, because the server that the image starts to create the database has only a socket.
    healthcheck: {test: [CMD, pg_isready, --host=127.0.0.1, --username=consumer], interval: 1s, retries: 60}
