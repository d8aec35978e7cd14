# Add this file to rule_files in prometheus.yml.
# Every host reports the same queue depths, so the rules take their maximum.
groups:
  - name: consumer
    rules:
      - alert: ConsumerBacklog
        expr: max by (process) (consumer_queue_ready) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} has {{ $value }} ready jobs. Add workers or raise concurrency."

      - alert: ConsumerDelayedSurge
        # The floor of 10 keeps a nearly empty queue quiet.
        expr: >-
          max by (process) (consumer_queue_delayed)
          >= 10 * clamp_min(max by (process) (avg_over_time(consumer_queue_delayed[1h] offset 15m)), 10)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Delayed jobs of {{ $labels.process }} are up tenfold. Look for a failing dependency."

      - alert: ConsumerNewDeadLetters
        # The second term covers messages that the broker dead-letters itself.
        expr: >-
          sum by (process) (increase(consumer_jobs_total{outcome="dead"}[5m])) > 0
          or max by (process) (delta(consumer_queue_dead[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "New dead letters. Run: consumer dlq ls --process={{ $labels.process }}"

      - alert: ConsumerNotReady
        expr: consumer_process_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.process }} is not consuming. /readyz gives the reason."

      - alert: ConsumerHandlersStuck
        expr: consumer_handlers_stuck > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Handlers of {{ $labels.process }} ignore their timeout. See job.stuck in the log."

      - alert: ConsumerBrokerRisk
        expr: max by (process, check) (consumer_broker_risks) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A broker setting can lose or strand jobs of {{ $labels.process }}. Run: consumer doctor"
