# Three nodes on one machine, with TLS and users, each for clients on a port of its own:
#
#   cd examples/docker
#   ./secrets.sh
#   docker compose up --build --wait
#   export REDISCLI_AUTH=$(cat secrets/app.password)
#   redis-cli --tls --cacert secrets/authority.pem --user app -p 7401 SET greeting hello
#   redis-cli --tls --cacert secrets/authority.pem --user app -p 7403 GET greeting
#   docker compose restart n2                 # nothing is lost
#   docker compose exec n1 peer-ring repair   # orders are taken only inside a container
name: peer-ring

x-node: &node
  image: peer-ring
  build:
    context: ../..
    dockerfile: examples/docker/Dockerfile
  restart: unless-stopped
  # Whether it is ready, so that `up --wait` waits for that. Compose starts nothing again for it.
  healthcheck:
    test: [CMD, /usr/local/bin/peer-ring, status]
    interval: 2s
    timeout: 3s
    retries: 30
  # Twice stop.grace_ms and 5 s are what a stop takes at most.
  stop_grace_period: 20s
  secrets: [node.pem, node.key, authority.pem, users, admin.password]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-environment: &environment
  PEER_RING_DATA_DIRECTORY: /data
  PEER_RING_LISTEN_PEERS: 0.0.0.0:7601
  PEER_RING_LISTEN_RESP: 0.0.0.0:7401
  PEER_RING_LISTEN_HTTP: 0.0.0.0:7501
  PEER_RING_LISTEN_OPERATE: 127.0.0.1:7701
  PEER_RING_TLS: >-
    {peers: required, resp: required, http: required, certificate: /run/secrets/node.pem,
    key: /run/secrets/node.key, authority: /run/secrets/authority.pem}
  PEER_RING_USERS_FILE: /run/secrets/users
  # For the health check, and for commands that are run in the container.
  PEER_RING_CLIENT_AUTHORITY: /run/secrets/authority.pem
  PEER_RING_CLIENT_USER: admin
  PEER_RING_CLIENT_PASSWORD_FILE: /run/secrets/admin.password
  PEER_RING_DISCOVERY_STATIC_MEMBERS: >-
    [{name: n1, address: "n1:7601"},
    {name: n2, address: "n2:7601"},
    {name: n3, address: "n3:7601"}]

services:
  n1:
    <<: *node
    environment: {<<: *environment, PEER_RING_NODE_NAME: n1}
    volumes: ["n1:/data"]
    ports: ["127.0.0.1:7401:7401", "127.0.0.1:7501:7501"]
  n2:
    <<: *node
    environment: {<<: *environment, PEER_RING_NODE_NAME: n2}
    volumes: ["n2:/data"]
    ports: ["127.0.0.1:7402:7401", "127.0.0.1:7502:7501"]
  n3:
    <<: *node
    environment: {<<: *environment, PEER_RING_NODE_NAME: n3}
    volumes: ["n3:/data"]
    ports: ["127.0.0.1:7403:7401", "127.0.0.1:7503:7501"]

secrets:
  node.pem: {file: secrets/node.pem}
  node.key: {file: secrets/node.key}
  authority.pem: {file: secrets/authority.pem}
  users: {file: secrets/users}
  admin.password: {file: secrets/admin.password}

# What the nodes keep stays when they are stopped; `down --volumes` removes it.
volumes: {n1: , n2: , n3: }
