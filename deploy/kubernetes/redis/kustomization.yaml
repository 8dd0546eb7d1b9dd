# Enables the Redis and Sentinel ports. Sentinel reports the host of HOLDFAST_HTTP_URL, which is the pod's own DNS name
# and matches its certificate.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: holdfast
      spec:
        template:
          spec:
            containers:
              - name: holdfast
                env:
                  # Use '[::]:7300' and '[::]:7400' if pods have only IPv6 addresses.
                  - { name: HOLDFAST_REDIS, value: '0.0.0.0:7300' }
                  - { name: HOLDFAST_SENTINEL, value: '0.0.0.0:7400' }
                ports:
                  - { name: redis, containerPort: 7300 }
                  - { name: sentinel, containerPort: 7400 }
  - patch: |
      apiVersion: v1
      kind: Service
      metadata:
        name: nodes
      spec:
        ports:
          - { name: redis, port: 7300, targetPort: redis }
          - { name: sentinel, port: 7400, targetPort: sentinel }
  - patch: |
      apiVersion: v1
      kind: Service
      metadata:
        name: holdfast
      spec:
        # A node knows only the scripts that were loaded through it, so all connections of a client go to one node.
        sessionAffinity: ClientIP
        ports:
          - { name: redis, port: 7300, targetPort: redis }
          - { name: sentinel, port: 7400, targetPort: sentinel }
