# Makes the nodes of compose.yaml host an app, whose domain must lead to this machine:
#
#   printf 'COMPOSE_FILE=compose.yaml:compose.app.yaml\nDEBROS_APPS=board=example.org\n' >> .env
#   docker compose up --build --detach
#   docker compose exec node1 debros deploy key board
x-app: &app
  environment:
    DEBROS_APPS: ${DEBROS_APPS:?see the head of compose.app.yaml}
    DEBROS_ACME_DIRECTORY: ${DEBROS_ACME_DIRECTORY:-}
  # Docker's default, but not that of every engine. The image does not run as root.
  sysctls:
    net.ipv4.ip_unprivileged_port_start: 0

services:
  node1:
    <<: *app
    # Only one container can have these ports, so visitors depend on this node.
    ports: ['80:80', '443:443']
  node2: *app
  node3: *app
