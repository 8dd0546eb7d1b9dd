# Gives each node a name of its own: holdfast-0.nodes.NAMESPACE.svc
apiVersion: v1
kind: Service
metadata:
  name: nodes
  labels:
    app.kubernetes.io/name: holdfast
spec:
  clusterIP: None
  # No node is ready before it has found the others.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: https, port: 7100, targetPort: https }
    - { name: members, port: 7200, targetPort: members }
---
# Any node that is ready, for browsers and for programs that know only one address.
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
