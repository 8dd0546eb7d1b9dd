# Three nodes with TLS and access keys. docs/operations/install/kubernetes.md explains how to create their secrets.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: holdfast
resources:
  - services.yaml
  - stateful-set.yaml
  - disruption-budget.yaml
# Uncomment this to serve Redis lock libraries.
# components: [redis]
images:
  # The registry to which you pushed the image.
  - name: holdfast
    newName: registry.example/holdfast
    newTag: 3.0.0
