# Builds the image that `make dist` writes as a file. From the repository's root:
#
#   docker build -f deploy/Dockerfile -t ottla:1.1.0 .
#
# It uses no feature of BuildKit, so Docker's classic builder and podman work too.
FROM docker.io/library/golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
RUN make image-root ROOT=/image DIST_PLATFORMS=linux/$(go env GOARCH) VERSION=$VERSION

FROM scratch
COPY --from=build /image/ /
USER 1000:1000
ENV PATH=/usr/bin:/opt/kafka/bin OTTLA_LISTEN_ALL_INTERFACES=true
WORKDIR /var/lib/kafka
EXPOSE 9080/tcp 9092/tcp
VOLUME ["/var/lib/kafka/data"]
HEALTHCHECK --interval=5s --start-period=1m0s CMD ["/usr/bin/ottla-ready"]
ENTRYPOINT ["/usr/bin/ottla-entrypoint"]
