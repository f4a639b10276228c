# Three secured nodes with embedded etcd, and a gateway. deploy/secure.sh starts them and writes
# client settings for this host. For docker-compose 1.29 and Compose v2.
# See docs/operations/compose.md.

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
  deploy:
    resources:
      limits: {memory: "${WORKER_MEMORY:-2g}"}

x-settings: &settings
  RAFTSMAN_SECURE: "true"
  RAFTSMAN_HTTP_ADDR: 0.0.0.0:8080
  RAFTSMAN_HTTP_ADVERTISE: auto
  # For a node that has lost its volume. It goes before the file, and turns --bootstrap off.
  RAFTSMAN_JOIN_TOKEN: ${JOIN_TOKEN:-}

services:
  # At its first start it writes the administrator's settings and a join token to the volume client.
  node-1:
    <<: *node
    hostname: node-1
    command:
      - serve
      - --node-id=1
      - --peer-addr=${SUBNET:-172.29.92}.11:7070
      - --bootstrap
      - --client-dir=/var/lib/raftsman-client
      - --join=${JOIN:-}
    environment: *settings
    volumes: ["node-1:/var/lib/raftsman", "client:/var/lib/raftsman-client"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.11"}

  node-2:
    <<: *node
    hostname: node-2
    command:
      - serve
      - --node-id=2
      - --peer-addr=${SUBNET:-172.29.92}.12:7070
      - --join=${JOIN:-node-1:8080}
      - --join-token-file=/var/lib/raftsman-client/join-token
    environment: *settings
    volumes: ["node-2:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.12"}
    depends_on: [node-1]

  node-3:
    <<: *node
    hostname: node-3
    command:
      - serve
      - --node-id=3
      - --peer-addr=${SUBNET:-172.29.92}.13:7070
      - --join=${JOIN:-node-1:8080}
      - --join-token-file=/var/lib/raftsman-client/join-token
    environment: *settings
    volumes: ["node-3:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro"]
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.13"}
    depends_on: [node-1]

  # Each `up` gets the gateway a new certificate, which it loads while it runs.
  gateway-certificate:
    <<: *confined
    command:
      - security
      - certificate
      - gateway
      - --gateway
      - --hosts=127.0.0.1,localhost,gateway
      - --dir=/var/lib/raftsman
      - --profile-file=/var/lib/raftsman-client/profile.yaml
    volumes: ["gateway:/var/lib/raftsman", "client:/var/lib/raftsman-client:ro"]
    healthcheck: {disable: true}
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.21"}
    depends_on:
      node-1: {condition: service_healthy}
      node-2: {condition: service_healthy}
      node-3: {condition: service_healthy}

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
      - --tls-cert=/var/lib/raftsman/cert.pem
      - --tls-key=/var/lib/raftsman/cert.pem
      - --tls-ca=/var/lib/raftsman/ca.pem
    ports:
      - "127.0.0.1:${KAFKA_PORT:-9092}:9092"
      - "127.0.0.1:${HTTP_PORT:-8080}:8080"
    volumes: ["gateway:/var/lib/raftsman:ro"]
    healthcheck: *healthcheck
    networks:
      default: {ipv4_address: "${SUBNET:-172.29.92}.20"}
    depends_on:
      gateway-certificate: {condition: service_completed_successfully}
    deploy:
      resources:
        limits: {memory: 1g}

# The addresses are fixed: the members of the embedded etcd find each other by them.
networks:
  default:
    ipam:
      config: [{subnet: "${SUBNET:-172.29.92}.0/24"}]

volumes:
  node-1:
  node-2:
  node-3:
  client:
  gateway:
