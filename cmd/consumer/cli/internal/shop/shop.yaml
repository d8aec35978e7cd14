transports:
  redis: {url: "embedded://redis"}
  kafka: {url: "embedded://kafka"}

tracking: {transport: redis, retention: 15m}

defaults:
  shutdown_timeout: 1s
  retry: {max_attempts: 3, base_delay: 3s}

processes:
  orders: {transport: redis, queue: orders, types: ["order.*"], concurrency: 2, priority: levels}
  mail: {transport: redis, queue: mail, types: ["mail.*"], concurrency: 2}
  reports: {transport: redis, queue: reports, types: ["report.*"], concurrency: 1}
  search: {transport: kafka, queue: products, types: ["product.*"], concurrency: 8}
  webhooks: {transport: redis, queue: webhooks, types: ["webhook.*"], concurrency: 4, concurrency_limit: {limit: 2, by: meta.tenantId}}

state: {transport: redis}

schedules:
  nightly-export: {cron: "0 3 * * *", timezone: UTC, process: reports, type: report.export, payload: {format: csv}}
  refresh-offers: {every: 20s, process: search, type: product.index, payload: {category: offers}}
