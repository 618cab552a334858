# Values that turn on every optional object of the chart.
clusterSecret: shared
sasl: {secret: admin}
tls:
  secret: inner
  issuer: {name: private}
  listeners:
    client: {secret: own}
    external: {secret: outer, issuer: {name: public, kind: ClusterIssuer}}
external:
  enabled: true
  type: LoadBalancer
  hostPattern: kafka-%d.example.org
  annotations: {example.org/name: kafka-%d.example.org, example.org/private: "true"}
  brokerAnnotations: {"1": {example.org/address: 192.0.2.11}}
  sourceRanges: [192.0.2.0/24]
  trafficPolicy: Local
  bootstrap: {enabled: true, host: 192.0.2.1}
console:
  ingress: {host: console.example.org, className: nginx, tlsSecret: console}
monitoring: {enabled: true, secret: prometheus, labels: {release: stack}}
networkPolicy:
  enabled: true
  http: [namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}]
provision:
  topics: [{name: orders, partitions: 6, configs: {retention.ms: 604800000}}]
provisionJob: {flags: [--prune], secret: passwords}
