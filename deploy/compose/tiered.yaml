# Three nodes and a bucket in SeaweedFS, for development: docker compose -f deploy/compose/tiered.yaml up
#
# The nodes and their ports are those of three-nodes.yaml. The store publishes no port. Try:
#
#   ottla storage check
#   ottla topic create orders --tiered
name: ottla-tiered

x-node: &node
  depends_on:
    bucket: {condition: service_completed_successfully}
  environment:
    OTTLA_STORAGE_URL: s3://ottla/development
    OTTLA_STORAGE_ENDPOINT: http://store:8333
    OTTLA_STORAGE_ACCESS_KEY: &access-key development
    OTTLA_STORAGE_SECRET_KEY: &secret-key development-secret

services:
  ottla-1:
    <<: *node
    extends: {file: three-nodes.yaml, service: ottla-1}
  ottla-2:
    <<: *node
    extends: {file: three-nodes.yaml, service: ottla-2}
  ottla-3:
    <<: *node
    extends: {file: three-nodes.yaml, service: ottla-3}

  store:
    image: &seaweedfs chrislusf/seaweedfs:4.18
    entrypoint: [weed]
    command: [server, -dir=/data, -ip=store, -ip.bind=0.0.0.0, -s3, -volume.max=64, -master.volumeSizeLimitMB=1024,
              -master.peers=none, -master.telemetry=false]
    environment:
      AWS_ACCESS_KEY_ID: *access-key
      AWS_SECRET_ACCESS_KEY: *secret-key
    volumes:
      - store:/data

  # Creates the bucket, which ottla never does, and ends.
  bucket:
    image: *seaweedfs
    depends_on: [store]
    entrypoint: [sh, -c]
    command:
      - |
        run() { echo "$$1" | weed shell -master=store:9333 -filer=store:8888; }
        for attempt in $$(seq 120); do
          if nc -z store 8333; then
            run s3.bucket.list | grep ottla && exit 0
            run 's3.bucket.create -name ottla'
          fi
          sleep 1
        done
        exit 1

volumes:
  data-1:
  data-2:
  data-3:
  store:
