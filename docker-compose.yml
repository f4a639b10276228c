# An insecure cluster: whoever reaches it, from this host or from its network, can read and delete
# everything. docker-compose.secure.yml is a secured one.
#
# Three etcd members, three raftsman workers and a gateway; with --profile monitoring also
# Prometheus and Grafana. `down` keeps the data, and `down -v` deletes it.
# For docker-compose 1.29 and Compose v2. See docs/operations/compose.md.

x-logging: &logging
  driver: json-file
  options: {max-size: 10m, max-file: "3"}

# They need their volume, the network and nothing else.
x-confined: &confined
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: *logging

x-etcd: &etcd
  image: ${ETCD_IMAGE:-gcr.io/etcd-development/etcd:v3.7.5}
  restart: unless-stopped
  logging: *logging
  stop_grace_period: 10s
  deploy:
    resources:
      limits: {memory: "${ETCD_MEMORY:-1g}"}
  healthcheck:
    test: ["CMD", "/usr/local/bin/etcdctl", "endpoint", "health"]
    interval: 5s
    timeout: 5s
    retries: 5
    start_period: 30s

services:
  etcd-1:
    <<: *etcd
    command: &etcd-command
      - /usr/local/bin/etcd
      - --data-dir=/var/lib/etcd
      - --listen-peer-urls=http://0.0.0.0:2380
      - --listen-client-urls=http://0.0.0.0:2379
      - --initial-cluster=etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
      - --initial-cluster-token=raftsman
      # existing for a member that replaces a dead one; a member with data ignores it
      - --initial-cluster-state=${ETCD_CLUSTER_STATE:-new}
      - --auto-compaction-retention=1h
      # A web page on this host could write through etcd's JSON API.
      - --enable-grpc-gateway=false
    environment:
      ETCD_NAME: etcd-1
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-1:2379
    volumes: ["etcd-1:/var/lib/etcd"]

  etcd-2:
    <<: *etcd
    command: *etcd-command
    environment:
      ETCD_NAME: etcd-2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-2:2379
    volumes: ["etcd-2:/var/lib/etcd"]

  etcd-3:
    <<: *etcd
    command: *etcd-command
    environment:
      ETCD_NAME: etcd-3
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-3:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-3:2379
    volumes: ["etcd-3:/var/lib/etcd"]

  worker:
    <<: *confined
    image: ${RAFTSMAN_IMAGE:-raftsman:dev}
    # It hands over what it leads for up to --drain-timeout (30 s), and closes.
    stop_grace_period: 45s
    environment:
      GOMEMLIMIT: ${WORKER_GOMEMLIMIT:-} # by default it follows the container's memory limit
      # Tiered storage is off while TIERED_STORAGE is empty.
      RAFTSMAN_TIERED_STORAGE: ${TIERED_STORAGE:-}
      RAFTSMAN_S3_ENDPOINT: ${S3_ENDPOINT:-}
      RAFTSMAN_S3_REGION: ${S3_REGION:-}
      AWS_ACCESS_KEY_ID: ${S3_ACCESS_KEY_ID:-}
      AWS_SECRET_ACCESS_KEY: ${S3_SECRET_ACCESS_KEY:-}
    command:
      - serve
      - --insecure
      - --data-dir=/var/lib/raftsman
      - --data-dir-shared
      - --etcd-endpoints=http://etcd-1:2379,http://etcd-2:2379,http://etcd-3:2379
      - --kafka-addr=0.0.0.0:9092
      - --kafka-advertise=auto
      - --peer-addr=0.0.0.0:7070
      - --peer-advertise=auto
      - --http-addr=0.0.0.0:8080
      - --http-advertise=auto
      - --auto-create-topics
    volumes: ["workers:/var/lib/raftsman"] # with a subdirectory for each node
    healthcheck:
      test: ["CMD", "/raftsman", "healthcheck"]
      interval: 10s
      timeout: 5s
      retries: 3
      start_period: 30s
    depends_on:
      etcd-1: {condition: service_healthy}
      etcd-2: {condition: service_healthy}
      etcd-3: {condition: service_healthy}
    deploy:
      replicas: ${WORKERS:-3}
      resources:
        limits: {memory: "${WORKER_MEMORY:-2g}"}

  # One address for Kafka clients that do not reach the workers. It says that it is
  # at the published one.
  gateway:
    <<: *confined
    image: ${RAFTSMAN_IMAGE:-raftsman:dev}
    stop_grace_period: 10s
    environment:
      GOMEMLIMIT: 900MiB
    command:
      - gateway
      - --insecure
      - --etcd-endpoints=http://etcd-1:2379,http://etcd-2:2379,http://etcd-3:2379
      - --addr=0.0.0.0:9092
      - --advertise=127.0.0.1:${KAFKA_PORT:-9092}
      - --http-addr=0.0.0.0:8080
    ports:
      - "127.0.0.1:${KAFKA_PORT:-9092}:9092"
      - "127.0.0.1:${HTTP_PORT:-8080}:8080"
    volumes: ["gateway:/var/lib/raftsman"] # empty: the image would make an anonymous one
    healthcheck:
      test: ["CMD", "/raftsman", "healthcheck"]
      interval: 10s
      timeout: 5s
      retries: 3
      start_period: 30s
    depends_on:
      etcd-1: {condition: service_healthy}
      etcd-2: {condition: service_healthy}
      etcd-3: {condition: service_healthy}
    deploy:
      resources:
        limits: {memory: 1g}

  # It finds the workers by the service's name, however many there are.
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    profiles: [monitoring]
    restart: unless-stopped
    logging: *logging
    command:
      - --config.file=/etc/prometheus/compose.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro
      - prometheus:/prometheus

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    profiles: [monitoring]
    restart: unless-stopped
    logging: *logging
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true" # it is published on loopback, and shows only
      GF_USERS_DEFAULT_THEME: system
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/grafana/raftsman.json:/var/lib/grafana/dashboards/raftsman.json:ro
      - grafana:/var/lib/grafana

volumes:
  etcd-1:
  etcd-2:
  etcd-3:
  workers:
  gateway:
  prometheus:
  grafana:
