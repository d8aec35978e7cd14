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
          - {value: 1, labels: '{alertname="ConsumerBacklog",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerDelayedSurge",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerNotReady",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerHandlersStuck",process="bad"}'}
          - {value: 1, labels: '{alertname="ConsumerBrokerRisk",process="bad"}'}
