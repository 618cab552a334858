# An example that scrapes the three nodes of docs/start/getting-started.md:
#
#   prometheus --config.file=deploy/prometheus/prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

# Add jmx-names.yml for dashboards and alerts that were written for Kafka (docs/operate/monitoring.md).
rule_files: [alerts.yml]

scrape_configs:
  # One job for each cluster, with "ottla" in its name, and every node as a target. A node on another
  # host needs --http :9080, because it listens on loopback by default. Name it by its IP address, its
  # advertised host, or a name in ottla.console.hosts.
  - job_name: ottla
    static_configs:
      - targets: [127.0.0.1:9080, 127.0.0.1:9180, 127.0.0.1:9280]
    # For a secured cluster (docs/operate/monitoring.md):
    # scheme: https
    # tls_config: {ca_file: ca.pem}
    # basic_auth: {username: prometheus, password_file: prometheus.password}
