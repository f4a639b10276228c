apiVersion: v2
name: raftsman
description: A partitioned, replicated log for Kafka clients
type: application
# `make release` replaces both versions. "dev" is the tag that `make image` builds.
version: 0.0.0-dev
appVersion: dev
keywords: [kafka, streaming, raft]
