# One pod per 500 ready jobs. Needs KEDA and a Prometheus that scrapes the pods.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: consumer
spec:
  scaleTargetRef: {name: consumer}
  minReplicaCount: 1 # for 0, see "Scale to zero" in docs/reference/monitoring.md
  maxReplicaCount: 10 # on Kafka, at most the number of partitions
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        query: max(consumer_queue_ready{process="orders"})
        threshold: "500"
        ignoreNullValues: "false" # a missing depth is an error, not 0, so the replica count stays
