# Scales the workers from zero, based on the waiting and running calls of one method. It needs KEDA, and a Prometheus
# that scrapes the directors. Waiting calls are held in their callers' memory, so their deadlines must allow for pod
# startup.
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
        # For only the workers with one tag, use flotilla_tag_queue_* with a label such as tag="model=big".
        query: max(flotilla_queue_waiting_calls{method="thumbs.resize"} + flotilla_queue_busy_slots{method="thumbs.resize"}) or vector(0)
        # Calls per worker: the method's `concurrency`.
        threshold: "4"
