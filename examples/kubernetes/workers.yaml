# Workers that share the `thumbs` certificate. Each pod is a separate worker, with the pod name as its id.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: thumbs
spec:
  # Remove this when you use scaling.yaml, or each `kubectl apply` resets the replica count.
  replicas: 3
  selector:
    matchLabels: { app: thumbs }
  template:
    metadata:
      labels: { app: thumbs }
    spec:
      terminationGracePeriodSeconds: 40
      # With the container's settings, this meets the `restricted` Pod Security Standard.
      securityContext:
        runAsUser: 1000
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          image: thumbs:1.0.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # The default buffer and connection limits follow the memory limit. Add what your handlers need.
          resources:
            requests: { memory: 1Gi }
            limits: { memory: 1Gi }
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
          # Setting `command` would replace the image's init, which reaps the programs of stopped handlers.
          args:
            - worker
            - --id=$(POD)
            - --listen=0.0.0.0:7410
            - --bulk-port=7411
            - --advertise=$(POD_IP):7410
            - --join=directors-0.directors:7401,directors-1.directors:7401,directors-2.directors:7401
            - --certs=/certs
            - --service=/app/services.js
            - --drain-timeout=30000
            - --http=0.0.0.0:9100
            - --http-token=/token/token
          ports:
            - { name: quic, containerPort: 7410, protocol: UDP }
            - { name: fallback, containerPort: 7410, protocol: TCP }
            - { name: bulk, containerPort: 7411, protocol: UDP }
            - { name: http, containerPort: 9100 }
          # Allows 5 minutes for importing the services, which may load large files.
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
            - { name: certs, mountPath: /certs, readOnly: true }
            - { name: token, mountPath: /token, readOnly: true }
      volumes:
        - name: token
          secret: { secretName: flotilla-http }
        - name: certs
          secret:
            secretName: thumbs
            items:
              - { key: ca.crt, path: ca.crt }
              - { key: tls.crt, path: thumbs.crt }
              - { key: tls.key, path: thumbs.key }
