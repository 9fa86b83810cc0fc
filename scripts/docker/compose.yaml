# Three open nodes on one machine:
#   docker compose --file scripts/docker/compose.yaml run --build --rm kv-1 --init    # only for a new cluster
#   docker compose --file scripts/docker/compose.yaml up --build --wait
name: distrikv

x-node: &node
  build:
    context: ../..
    dockerfile: scripts/docker/Dockerfile
  environment:
    DISTRIKVD_TOPOLOGY: /etc/distrikv/topology.toml
    # Every container on their network can read and delete all keys.
    DISTRIKVD_INSECURE: "true"
    # A redirect would name a host that only the containers know.
    DISTRIKVD_FORWARD: "true"
  configs:
    - source: topology
      target: /etc/distrikv/topology.toml
  healthcheck:
    test: [CMD, curl, --fail, --silent, --noproxy, "*", "http://127.0.0.1:8080/readyz"]
    interval: 5s
    start_period: 60s
  restart: unless-stopped

services:
  kv-1:
    <<: *node
    command: [--node, kv-1]
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["kv-1:/var/lib/distrikv"]
  kv-2:
    <<: *node
    command: [--node, kv-2]
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["kv-2:/var/lib/distrikv"]
  kv-3:
    <<: *node
    command: [--node, kv-3]
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["kv-3:/var/lib/distrikv"]

configs:
  topology:
    file: topology.toml

volumes:
  kv-1:
  kv-2:
  kv-3:
