# Three secured nodes with embedded etcd, and a gateway; with --profile five also node-4 and node-5.
# deploy/secure.sh starts them and writes client settings for this host.
# For docker-compose 1.29 and Compose v2. See docs/operations/compose.md.

x-confined: &confined
  image: ${RAFTSMAN_IMAGE:-raftsman:dev}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-healthcheck: &healthcheck
  test: ["CMD", "/raftsman", "healthcheck"]
  interval: 3s
  timeout: 5s
  retries: 10
  start_period: 60s

x-node: &node
  <<: *confined
  restart: unless-stopped
  # It hands over what it leads for up to --drain-timeout (30 s), and closes.
  stop_grace_period: 45s
  healthcheck: *healthcheck
  depends_on:
    gateway-certificate: {condition: service_completed_successfully}
  deploy:
    resources:
      limits: {memory: "${WORKER_MEMORY:-2g}"}

x-settings: &settings
  RAFTSMAN_SEEDS: node-1:8080,node-2:8080,node-3:8080
  RAFTSMAN_JOIN_SECRET_FILE: /var/lib/raftsman-client/join-secret
  RAFTSMAN_GATEWAY_SECRET_FILE: /gateway/secret
  RAFTSMAN_HTTP_ADDR: 0.0.0.0:8080
  RAFTSMAN_HTTP_ADVERTISE: auto
  # Tiered storage is off while TIERED_STORAGE is empty.
  RAFTSMAN_TIERED_STORAGE: ${TIERED_STORAGE:-}
  RAFTSMAN_S3_ENDPOINT: ${S3_ENDPOINT:-}
  RAFTSMAN_S3_REGION: ${S3_REGION:-}
  AWS_ACCESS_KEY_ID: ${S3_ACCESS_KEY_ID:-}
  AWS_SECRET_ACCESS_KEY: ${S3_SECRET_ACCESS_KEY:-}

services:
  # Creates the secrets with which the gateway and the nodes get their certificates, if they do not
  # exist. Keep its name: an orphaned container of this service would make `down -v` fail.
  gateway-certificate:
    <<: *confined
    command: [security, create-secret, /var/lib/raftsman-client/join-secret, /var/lib/raftsman/secret]
    volumes: ["gateway:/var/lib/raftsman", "client:/var/lib/raftsman-client"]
    healthcheck: {disable: true}
    network_mode: none

  # At its first start it writes the administrator's settings to the volume client.
  node-1:
    <<: *node
    hostname: node-1
    command:
      - serve
      - --node-id=1
      - --peer-addr=${SUBNET:-172.29.92}.11:7070
      - --client-dir=/var/lib/raftsman-client
    environment: *settings
    volumes: ["node-1:/var/lib/raftsman", "client:/var/lib/raftsman-client", "gateway:/gateway:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.11"}

  node-2:
    <<: *node
    hostname: node-2
    command:
      - serve
      - --node-id=2
      - --peer-addr=${SUBNET:-172.29.92}.12:7070
    environment: *settings
    volumes: ["node-2:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro", "gateway:/gateway:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.12"}

  node-3:
    <<: *node
    hostname: node-3
    command:
      - serve
      - --node-id=3
      - --peer-addr=${SUBNET:-172.29.92}.13:7070
    environment: *settings
    volumes: ["node-3:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro", "gateway:/gateway:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.13"}

  node-4:
    <<: *node
    profiles: [five]
    hostname: node-4
    command:
      - serve
      - --node-id=4
      - --peer-addr=${SUBNET:-172.29.92}.14:7070
    environment: *settings
    volumes: ["node-4:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro", "gateway:/gateway:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.14"}

  node-5:
    <<: *node
    profiles: [five]
    hostname: node-5
    command:
      - serve
      - --node-id=5
      - --peer-addr=${SUBNET:-172.29.92}.15:7070
    environment: *settings
    volumes: ["node-5:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro", "gateway:/gateway:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.15"}

  gateway:
    <<: *confined
    restart: unless-stopped
    hostname: gateway
    stop_grace_period: 10s
    environment:
      GOMEMLIMIT: 900MiB
    command:
      - gateway
      - --nodes=node-1:9092,node-2:9092,node-3:9092
      - --http-nodes=node-1:8080,node-2:8080,node-3:8080
      - --addr=0.0.0.0:9092
      - --advertise=127.0.0.1:${KAFKA_PORT:-9092}
      - --http-addr=0.0.0.0:8080
      - --gateway-secret-file=/var/lib/raftsman/secret
    tmpfs: ["/tmp:mode=1777"]
    ports:
      - "127.0.0.1:${KAFKA_PORT:-9092}:9092"
      - "127.0.0.1:${HTTP_PORT:-8080}:8080"
    volumes: ["gateway:/var/lib/raftsman:ro"]
    healthcheck: *healthcheck
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.20"}
    depends_on:
      node-1: {condition: service_healthy}
      node-2: {condition: service_healthy}
      node-3: {condition: service_healthy}
    deploy:
      resources:
        limits: {memory: 1g}

# The addresses are fixed: the client settings for this host name them.
networks:
  default:
    ipam:
      config: [{subnet: "${SUBNET:-172.29.92}.0/24"}]

volumes:
  node-1:
  node-2:
  node-3:
  node-4:
  node-5:
  client:
  gateway:
