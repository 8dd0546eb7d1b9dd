apiVersion: v2
name: holdfast
description: A replicated lock store with fencing tokens
type: application
version: 3.0.0
appVersion: 3.0.0
# Earlier versions remove a terminating pod from DNS or stop routing to it, although it still serves.
kubeVersion: '>=1.26.0-0'
