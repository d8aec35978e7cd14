# promtool test rules alerts_test.yaml
# Process "bad" has every problem from minute 30 on. Process "good" stays just below each threshold.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'consumer_queue_ready{process="bad"}', values: 0x29 1001x20}
      - {series: 'consumer_queue_ready{process="good",instance="a"}', values: 1000x50}
      - {series: 'consumer_queue_ready{process="good",instance="b"}', values: 1000x50}
      - {series: 'consumer_queue_waiting_oldest_seconds{process="bad",reason="rate limit"}', values: 0x29 601x20}
      - {series: 'consumer_queue_waiting_oldest_seconds{process="good",reason="rate limit"}', values: 600x50}
      - {series: 'consumer_breakers_open{process="bad",cause="failures"}', values: 0x29 1x20}
      - {series: 'consumer_breakers_open{process="good",cause="operator"}', values: 1x50}
      - {series: 'consumer_queue_delayed{process="bad"}', values: 50x29 500x20}
      - {series: 'consumer_queue_delayed{process="good"}', values: 0x29 99x20}
      - {series: 'consumer_jobs_total{process="bad",outcome="dead"}', values: 0x29 1x20}
      - {series: 'consumer_jobs_total{process="good",outcome="dead"}', values: 7x50}
      - {series: 'consumer_queue_dead{process="by-broker"}', values: 0x29 1x20}
      - {series: 'consumer_queue_dead{process="good"}', values: 7x29 0x20}
      - {series: 'consumer_process_up{process="bad"}', values: 1x29 0x20}
      - {series: 'consumer_process_up{process="good"}', values: 1x29 0 1x20}
      - {series: 'consumer_handlers_stuck{process="bad"}', values: 0x29 1x20}
      - {series: 'consumer_broker_risks{process="bad",check="eviction"}', values: 0x29 1x20}
    promql_expr_test:
      - eval_time: 29m
        expr: &firing count by (alertname, process) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="ConsumerNewDeadLetters",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerNewDeadLetters",process="by-broker"}'}
      - eval_time: 36m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="ConsumerBreakerOpen",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerJobsHeldBack",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerBacklog",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerDelayedSurge",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerNotReady",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerHandlersStuck",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerBrokerRisk",process="bad"}'}

  # From minute 10 on, host a is down and host b has lost its stores. Host c has only brief errors.
  - interval: 1m
    input_series:
      - {series: 'up{instance="a"}', values: 1x9 0x20}
      - {series: 'up{instance="another-program"}', values: 0x30}
      - {series: 'consumer_process_up{instance="a",process="bad"}', values: 1x9 stale}
      - {series: 'consumer_process_up{instance="scaled-down",process="good"}', values: 1x9 stale}
      - {series: 'consumer_process_up{instance="c",process="good"}', values: 1x30}
      - {series: 'consumer_workflows_stalled{instance="c"}', values: 0x9 3x20}
      - {series: 'consumer_outbox_oldest_seconds{process="bad"}', values: 0x9 61+60x20}
      - {series: 'consumer_outbox_oldest_seconds{process="good"}', values: 60x30}
      - {series: 'consumer_outbox_errors_total{instance="b"}', values: 0x9 12+12x20}
      - {series: 'consumer_outbox_errors_total{instance="c"}', values: 0x9 1x20}
      - {series: 'consumer_outbox_rejected{instance="b"}', values: 0x9 1x20}
      - {series: 'consumer_tracking_up{instance="b",processes="good"}', values: 1x9 0x20}
      - {series: 'consumer_state_up{instance="b",processes="good"}', values: 1x9 0x20}
      - {series: 'consumer_state_up{instance="c",processes="good"}', values: 1x14 0 1x15}
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples: []
      - eval_time: 15m
        expr: count by (alertname, process, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="ConsumerHostDown",instance="a"}'}
          - {value: 1, labels: '{alertname="ConsumerNoHost",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerWorkflowsStalled"}'}
          - {value: 1, labels: '{alertname="ConsumerOutboxStalled",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerOutboxErrors",instance="b"}'}
          - {value: 1, labels: '{alertname="ConsumerOutboxRejected"}'}
          - {value: 1, labels: '{alertname="ConsumerTrackingStoreDown",instance="b"}'}
          - {value: 1, labels: '{alertname="ConsumerStateStoreDown",instance="b"}'}
