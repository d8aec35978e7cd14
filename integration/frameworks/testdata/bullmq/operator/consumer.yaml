processes:
  fair: {fair_by: payload.account}
  ordered: {ordering: key, order_by: payload.account, retry_order: strict}
  parked-plain: {transport: redis, queue: parked-plain, enabled: false}
  parked-fair: {transport: redis, queue: parked-fair, enabled: false}
  parked-ordered: {transport: redis, queue: parked-ordered, enabled: false}
admin: {listen: "${ADMIN}"}
