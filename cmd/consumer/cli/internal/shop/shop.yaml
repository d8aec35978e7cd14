transports:
  redis: {url: "embedded://redis"}
  kafka: {url: "embedded://kafka"}

tracking: {store: memory, retention: 15m}

defaults:
  shutdown_timeout: 1s
  retry: {max_attempts: 3, base_delay: 3s}

processes:
  orders: {transport: redis, queue: orders, types: ["order.*"], concurrency: 4, priority: levels}
  mail: {transport: redis, queue: mail, types: ["mail.*"], concurrency: 4}
  reports: {transport: redis, queue: reports, types: ["report.*"], concurrency: 3}
  search: {transport: kafka, queue: products, types: ["product.*"], concurrency: 8}

state: {store: memory}

schedules:
  nightly-export: {cron: "0 3 * * *", timezone: UTC, process: reports, type: report.export, payload: {format: csv}}
  refresh-offers: {every: 20s, process: search, type: product.index, payload: {category: offers}}
