# Three nodes on one machine:
#
#   make binary
#   echo "DEBROS_CLUSTER_SECRET=$(openssl rand -hex 32)" > .env && chmod 600 .env
#   docker compose up --build --detach
#
# The HTTP APIs and the console are at ports 5001 to 5003 of this machine. This prints their user, as name:password:
#
#   docker compose exec node1 cat operator.user
#
# compose.app.yaml adds an app.
# During a rotation, .env holds two secrets: DEBROS_CLUSTER_SECRET="CURRENT next:NEW".
x-node: &node
  build: .
  image: debros
  restart: unless-stopped
  stop_grace_period: 60s
  environment:
    DEBROS_CLUSTER_SECRET: ${DEBROS_CLUSTER_SECRET:?see the head of compose.yaml}

services:
  node1:
    <<: *node
    command: node --id node1 --adv-addr node1 --rqlite-join-address node1:7001,node2:7001,node3:7001 --bootstrap-expect 3
    ports: ['127.0.0.1:5001:5001']
    volumes: ['node1:/data']
  node2:
    <<: *node
    command: node --id node2 --adv-addr node2 --rqlite-join-address node1:7001,node2:7001,node3:7001 --bootstrap-expect 3
    ports: ['127.0.0.1:5002:5001']
    volumes: ['node2:/data']
  node3:
    <<: *node
    command: node --id node3 --adv-addr node3 --rqlite-join-address node1:7001,node2:7001,node3:7001 --bootstrap-expect 3
    ports: ['127.0.0.1:5003:5001']
    volumes: ['node3:/data']

volumes:
  node1:
  node2:
  node3:
