# Three nodes with TLS and keys. docs/operations/install/kubernetes.md says how to make the secrets that they need.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: holdfast
resources:
  - services.yaml
  - stateful-set.yaml
  - disruption-budget.yaml
images:
  # Where you have pushed the image.
  - name: holdfast
    newName: registry.example/holdfast
    newTag: 0.3.0
