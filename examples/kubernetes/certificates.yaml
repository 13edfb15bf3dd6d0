# Certificates issued by cert-manager. `flotilla` is an Issuer that holds the cluster's CA. Renewed files are reloaded
# without a restart. Create the token for the HTTP endpoint once:
#   kubectl create secret generic flotilla-http --from-literal=token=$(openssl rand -hex 24)
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: directors-0
spec:
  secretName: directors-0
  issuerRef: { name: flotilla }
  duration: 2160h
  renewBefore: 720h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames: [director.flotilla.internal]
  uris: ["flotilla://director/directors-0"]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: directors-1
spec:
  secretName: directors-1
  issuerRef: { name: flotilla }
  duration: 2160h
  renewBefore: 720h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames: [director.flotilla.internal]
  uris: ["flotilla://director/directors-1"]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: directors-2
spec:
  secretName: directors-2
  issuerRef: { name: flotilla }
  duration: 2160h
  renewBefore: 720h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames: [director.flotilla.internal]
  uris: ["flotilla://director/directors-2"]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: thumbs
spec:
  secretName: thumbs
  issuerRef: { name: flotilla }
  duration: 2160h
  renewBefore: 720h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames: [worker.flotilla.internal]
  uris: ["flotilla://worker/thumbs"]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: operator
spec:
  secretName: operator
  issuerRef: { name: flotilla }
  duration: 2160h
  renewBefore: 720h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames: [client.flotilla.internal]
  uris: ["flotilla://client/operator"]
