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

      - alert: ConsumerJobsHeldBack
        expr: max by (process, reason) (consumer_queue_waiting_oldest_seconds) > 600
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Jobs of {{ $labels.process }} have waited over 10 minutes for a {{ $labels.reason }}. consumer stats names the keys."

      - alert: ConsumerBreakerOpen
        expr: max by (process) (consumer_breakers_open{cause!="operator"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A service that {{ $labels.process }} calls is failing. Run: consumer breakers ls"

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

      - alert: ConsumerHostDown
        # A host is recognised by its past metrics, so the scrape job can have any name.
        expr: up == 0 and on (job, instance) last_over_time(consumer_process_up[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The host {{ $labels.instance }} does not answer."

      - alert: ConsumerNoHost
        # Covers hosts that left service discovery. Silence it for a day when you retire a process.
        expr: group by (process) (last_over_time(consumer_process_up[1d])) unless on (process) consumer_process_up
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No host runs {{ $labels.process }}."

      - alert: ConsumerWorkflowsStalled
        expr: max by (job) (consumer_workflows_stalled) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No host can continue {{ $value }} workflows. Run: consumer workflows ls --state=stalled"

      - alert: ConsumerOutboxStalled
        expr: max by (process) (consumer_outbox_oldest_seconds) > 60
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Outbox rows for {{ $labels.process }} are not being published. Run: consumer doctor"

      - alert: ConsumerOutboxErrors
        # The age of the rows is unknown while the database is down.
        expr: increase(consumer_outbox_errors_total[3m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The outbox relay on {{ $labels.instance }} keeps failing. See outbox.error in the log."

      - alert: ConsumerOutboxRejected
        expr: max by (job) (consumer_outbox_rejected) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} rows are in the table consumer_outbox_rejected."

      - alert: ConsumerTrackingStoreDown
        expr: consumer_tracking_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the tracking store. Run: consumer doctor"

      - alert: ConsumerStateStoreDown
        expr: consumer_state_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the state store. Run: consumer doctor"
