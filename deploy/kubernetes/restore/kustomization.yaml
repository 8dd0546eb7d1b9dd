# For recovery: bootstraps a new cluster, in quarantine, from a backup on each volume.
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
                  - { name: HOLDFAST_RESTORE, value: /var/lib/holdfast/restore.backup }
                  - { name: HOLDFAST_JOIN, $patch: delete }
