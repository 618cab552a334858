apiVersion: v2
name: ottla
description: A Kafka broker in one static binary
type: application
version: 1.1.0
appVersion: 1.1.0
# The node id is the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, queue, streaming]
