# A headless service that gives each node a stable DNS name: holdfast-0.nodes.NAMESPACE.svc
apiVersion: v1
kind: Service
metadata:
  name: nodes
  labels:
    app.kubernetes.io/name: holdfast
spec:
  clusterIP: None
  # Nodes must resolve each other before they can become ready, and while a terminating pod waits to stop.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: https, port: 7100, targetPort: https }
    - { name: members, port: 7200, targetPort: members }
---
# Routes to any ready node, for browsers and for clients that use a single address.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: https, port: 7100, targetPort: https }
