# In this directory, with php, python or node as the process:
#   consumer run --process=php
#   consumer publish --process=php --type=php.greet --payload='{"name":"world"}'
transports:
  redis: {url: "redis://127.0.0.1:6379/0"}

defaults: {transport: redis, log_success: true}

processes:
  php: {queue: php, types: ["php.*"]}
  python: {queue: python, types: ["python.*"]}
  node: {queue: node, types: ["node.*"]}

handlers:
  "php.*": {worker: {command: [php, worker.php], count: 4, max_jobs: 10000}}
  "python.*": {worker: {command: [python3, worker.py], count: 2}}
  "node.*": {worker: {command: [node, worker.mjs], count: 2}}
