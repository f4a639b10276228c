# The packages of raftsman. build.sh puts the files in place and calls nfpm for each
# architecture and format.
name: raftsman
arch: ${PACKAGE_ARCH}
platform: linux
version: ${PACKAGE_VERSION}
section: net
priority: optional
maintainer: The raftsman authors <raftsman@localhost>
description: |-
  Partitioned, replicated log for Kafka clients, beside etcd
  raftsman keeps partitioned, replicated logs for Kafka clients. Every partition is a
  raft group, and a record is acknowledged once it is fsynced on a majority of its
  replicas. etcd holds what the cluster is.
license: Apache-2.0
umask: 0o022
contents:
  - {src: "../../dist/stage/bin/${PACKAGE_ARCH}/raftsman", dst: /usr/bin/raftsman, expand: true, file_info: {mode: 0755}}
  - {src: ../systemd/raftsman.service, dst: /usr/lib/systemd/system/raftsman.service, file_info: {mode: 0644}}
  - {src: ../systemd/raftsman@.service, dst: /usr/lib/systemd/system/raftsman@.service, file_info: {mode: 0644}}
  - {src: ../systemd/raftsman.sysusers, dst: /usr/lib/sysusers.d/raftsman.conf, file_info: {mode: 0644}}
  - {src: ../systemd/raftsman.tmpfiles, dst: /usr/lib/tmpfiles.d/raftsman.conf, file_info: {mode: 0644}}
  # The administrator's: an upgrade asks before it changes the file, a removal leaves it.
  - {src: ../systemd/raftsman.yaml, dst: /etc/raftsman/raftsman.yaml, type: config|noreplace, file_info: {mode: 0644}}
  - {src: "../../dist/stage/man/*.1.gz", dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: ../../dist/stage/completion/raftsman.bash, dst: /usr/share/bash-completion/completions/raftsman, file_info: {mode: 0644}}
  - {src: ../../dist/stage/completion/raftsman.fish, dst: /usr/share/fish/vendor_completions.d/raftsman.fish, file_info: {mode: 0644}}
  - {src: ../../dist/stage/completion/raftsman.zsh, dst: /usr/share/zsh/vendor-completions/_raftsman, packager: deb, file_info: {mode: 0644}}
  - {src: ../../dist/stage/completion/raftsman.zsh, dst: /usr/share/zsh/site-functions/_raftsman, packager: rpm, file_info: {mode: 0644}}
  - {src: ../../LICENSE, dst: /usr/share/doc/raftsman/copyright, packager: deb, file_info: {mode: 0644}}
  - {src: ../../LICENSE, dst: /usr/share/licenses/raftsman/LICENSE, packager: rpm, file_info: {mode: 0644}}
  - {src: ../../docs, dst: /usr/share/doc/raftsman/docs, type: tree}
  - {src: ../systemd/etcd.service, dst: /usr/share/doc/raftsman/examples/etcd.service, file_info: {mode: 0644}}
  - {src: ../systemd/etcd.default, dst: /usr/share/doc/raftsman/examples/etcd.default, file_info: {mode: 0644}}
  - {src: ../systemd/raftsman.yaml, dst: /usr/share/doc/raftsman/examples/raftsman.yaml, file_info: {mode: 0644}}
  - {src: ../systemd/raftsman-secure.yaml, dst: /usr/share/doc/raftsman/examples/raftsman-secure.yaml, file_info: {mode: 0644}}
  - {src: ../prometheus/raftsman-alerts.yml, dst: /usr/share/doc/raftsman/examples/raftsman-alerts.yml, file_info: {mode: 0644}}
  - {src: ../grafana/raftsman.json, dst: /usr/share/doc/raftsman/examples/grafana.json, file_info: {mode: 0644}}
overrides:
  deb:
    depends: [systemd]
    scripts: {postinstall: deb/postinst, preremove: deb/prerm, postremove: deb/postrm}
  rpm:
    depends: [systemd]
    scripts: {postinstall: rpm/post, preremove: rpm/preun, postremove: rpm/postun}
rpm:
  buildhost: localhost
