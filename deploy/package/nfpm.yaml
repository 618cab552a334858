# The deb and the rpm. deploy/dist sets the variables.
name: ottla
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The ottla authors
license: Apache-2.0
description: |
  Kafka broker in one static binary
  Existing Kafka clients and tools use it unchanged. It needs no JVM and no configuration.
contents:
  - {src: "${STAGE}/ottla", dst: /usr/bin/ottla, expand: true, file_info: {mode: 0755}}
  - {src: deploy/package/ottla.service, dst: /usr/lib/systemd/system/ottla.service, file_info: {mode: 0644}}
  - {dst: /etc/ottla, type: dir, file_info: {mode: 0750, group: ottla}}
  - src: deploy/package/server.properties
    dst: /etc/ottla/server.properties
    type: config|noreplace
    file_info: {mode: 0640, group: ottla}
  - src: deploy/package/environment
    dst: /etc/ottla/environment
    type: config|noreplace
    file_info: {mode: 0600}
  - {src: LICENSE, dst: /usr/share/doc/ottla/copyright, file_info: {mode: 0644}}
  - src: ${STAGE}/THIRD-PARTY-LICENSES
    dst: /usr/share/doc/ottla/THIRD-PARTY-LICENSES
    expand: true
    file_info: {mode: 0644}
scripts:
  preinstall: deploy/package/preinstall
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
recommends: [ca-certificates] # for an object store or an identity provider over HTTPS
overrides:
  rpm: {depends: [/usr/sbin/useradd]}
deb:
  predepends: [passwd] # preinstall runs before ordinary dependencies have to be installed
rpm:
  buildhost: localhost
