# The deb and the rpm, of the files that deploy/package/build has laid out.
name: firebreak
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: The Firebreak authors
description: |-
  Service discovery for fleets that span regions
  Firebreak tells a whole fleet which machines run where, and keeps a failure
  in one region from spreading to the others. This package contains the
  program, a systemd unit for each role, example configuration and the manual.
homepage: https://github.com/firebreak-dev/firebreak
license: Apache-2.0
umask: 0o022

contents:
  - src: dist/root/
    dst: /
    type: tree
  - dst: /etc/firebreak
    type: dir
    file_info: {mode: 0o750, owner: root, group: firebreak}
  - dst: /etc/firebreak/tls
    type: dir
    file_info: {mode: 0o750, owner: firebreak, group: firebreak}

scripts:
  preinstall: deploy/package/preinstall
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove

rpm:
  buildhost: localhost # the default would make builds on two machines differ

overrides:
  deb:
    recommends: [systemd, ca-certificates, nftables]
  rpm:
    depends: [/bin/sh] # for the scripts
    recommends: [ca-certificates, nftables]
