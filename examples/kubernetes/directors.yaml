# Three directors, each with its own volume. Their certificates are in certificates.yaml.
apiVersion: v1
kind: Service
metadata:
  name: directors
spec:
  clusterIP: None
  # Directors must find each other before they are ready: a new cluster bootstraps only when all of them are running.
  publishNotReadyAddresses: true
  selector: { app: flotilla-director }
  ports:
    - { name: quic, port: 7401, protocol: UDP }
    - { name: fallback, port: 7401, protocol: TCP }
    - { name: bulk, port: 7402, protocol: UDP }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: directors
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: flotilla-director }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: directors
spec:
  serviceName: directors
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: flotilla-director }
  template:
    metadata:
      labels: { app: flotilla-director }
    spec:
      terminationGracePeriodSeconds: 30
      # With the container's settings, this meets the `restricted` Pod Security Standard.
      securityContext:
        runAsUser: 1000
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: director
          image: flotilla:0.8.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # The default quotas and connection limits follow the memory limit. For 5,000 workers, use 4Gi, or 8Gi if
          # they run jobs or use `context.client`.
          resources:
            requests: { memory: 2Gi }
            limits: { memory: 2Gi }
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          args:
            - director
            - --id=$(POD)
            - --listen=0.0.0.0:7401
            - --bulk-port=7402
            - --advertise=$(POD).directors:7401
            - --peers=directors-0=directors-0.directors:7401,directors-1=directors-1.directors:7401,directors-2=directors-2.directors:7401
            - --data=/data
            - --certs=/certs
            - --http=0.0.0.0:9100
            - --http-token=/token/token
          ports:
            - { name: quic, containerPort: 7401, protocol: UDP }
            - { name: fallback, containerPort: 7401, protocol: TCP }
            - { name: bulk, containerPort: 7402, protocol: UDP }
            - { name: http, containerPort: 9100 }
          # Probes need no token. A director that is bootstrapping or joining a cluster is live, but not ready.
          # Allows 5 minutes for reading a large data directory.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: certs, mountPath: /certs, readOnly: true }
            - { name: token, mountPath: /token, readOnly: true }
      volumes:
        - name: token
          secret: { secretName: flotilla-http }
        - name: certs
          projected:
            sources:
              - secret:
                  name: directors-0
                  items:
                    - { key: ca.crt, path: ca.crt }
                    - { key: tls.crt, path: directors-0.crt }
                    - { key: tls.key, path: directors-0.key }
              - secret:
                  name: directors-1
                  items:
                    - { key: tls.crt, path: directors-1.crt }
                    - { key: tls.key, path: directors-1.key }
              - secret:
                  name: directors-2
                  items:
                    - { key: tls.crt, path: directors-2.crt }
                    - { key: tls.key, path: directors-2.key }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
