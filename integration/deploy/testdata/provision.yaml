provision:
  topics:
    - {name: orders, partitions: 6, configs: {retention.ms: 604800000}}
  users:
    - {name: prometheus, password-env: PROMETHEUS_PASSWORD}
    - {name: second, password-file: PROMETHEUS_PASSWORD}
  acls:
    - {principal: prometheus, allow: describe, resources: cluster}
provisionJob: {secret: passwords, flags: [--prune]}
