# The cluster of examples/docker, and an app that finds the store at 127.0.0.1:6379:
#
#   (cd examples/docker && ./secrets.sh)
#   docker compose -f examples/sidecar/compose.yml up --build
name: peer-ring-sidecar

include: [../docker/compose.yml]

services:
  sidecar:
    image: peer-ring
    pull_policy: never
    command: [sidecar, --member, "n1:7601", "n2:7601", "n3:7601", --resp, "6379"]
    environment:
      PEER_RING_TLS: >-
        {peers: required, certificate: /run/secrets/node.pem, key: /run/secrets/node.key,
        authority: /run/secrets/authority.pem}
    secrets: [node.pem, node.key, authority.pem]
    healthcheck:
      test: [CMD, /usr/local/bin/peer-ring, status]
      interval: 2s
    depends_on: [n1, n2, n3]
    restart: unless-stopped
    read_only: true
  app:
    image: redis:7
    command: [redis-cli, -r, "-1", -i, "1", INCR, visits]
    # Both have one loopback.
    network_mode: service:sidecar
    depends_on:
      sidecar: {condition: service_healthy}
