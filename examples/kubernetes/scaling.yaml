# Scales the workers from zero by the calls of one method that wait or run. It needs KEDA, and a Prometheus that scrapes the
# directors. Waiting calls are in their callers' memory, so their deadlines must allow for the start of a pod.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: thumbs
spec:
  scaleTargetRef: { name: thumbs }
  minReplicaCount: 0
  maxReplicaCount: 20
  pollingInterval: 5
  cooldownPeriod: 300
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus:9090
        # Every director exports the totals of the cluster, hence `max`. An unused method has no series.
        query: max(flotilla_queue_waiting_calls{method="thumbs.resize"} + flotilla_queue_busy_slots{method="thumbs.resize"}) or vector(0)
        # Calls per worker: the method's `concurrency`.
        threshold: "4"
