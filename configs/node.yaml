# A node that joins a cluster. Unchanged, it joins the node of bootstrap.yaml on the same machine, which
# is why it uses different ports. On a separate machine, 4001, 5001 and 7001 are usual.
#
#   mkdir -p data/node && cp -p data/bootstrap/cluster.secret data/node/
#   debros node --config configs/node.yaml
#
# "make run-node" does both if another node was started with it. It finds that node and free ports
# by itself.
#
# Every setting can also be given as a flag (debros node --help) or in the environment. Flags override
# the environment, which overrides this file.
# Check the file: debros config validate configs/node.yaml
# Show the resulting settings: debros config print --config configs/node.yaml

node:
  # Name in the cluster, which never changes. Default: generated, and stored in the data directory.
  # id: node2

  # All of the node's data. ~ and $VARIABLES are expanded.
  data_dir: ./data/node

  # Private key of the node, generated at its first start. Default: <data_dir>/identity.key
  # key_file: ~/.debros/identity.key

  # Where peers and clients connect over libp2p.
  listen_addresses:
    - /ip4/0.0.0.0/tcp/4002

database:
  # rqlite-compatible HTTP API.
  rqlite_port: 5002

  # Listener for Raft and requests between nodes. Encrypted, and for members only.
  rqlite_raft_port: 7002

  # The node-to-node address (host:port) of any member. Several are tried in turn: "a:7001, b:7001".
  rqlite_join_address: 127.0.0.1:7001

  # Enforce foreign keys. Must be the same on every node of a cluster.
  foreign_keys: false

discovery:
  # How others reach this node: host or host:port. Default: 127.0.0.1, for clusters on one machine.
  # http_adv_address: 10.0.0.2
  # raft_adv_address: 10.0.0.2

http:
  # Without auth_file, callers from other machines need the user in the data directory's operator.user.
  host: 127.0.0.1
  # Users, passwords and permissions, and HTTPS: docs/operating/security.md.
  # auth_file: /etc/debros/auth.json
  # tls_cert_file: /etc/debros/http.pem
  # tls_key_file: /etc/debros/http.key.pem

cluster:
  # Secret needed to join the cluster. Copy cluster.secret from the data directory of a member, or set
  # DEBROS_CLUSTER_SECRET. Default: <data_dir>/cluster.secret
  # secret_file: /etc/debros/cluster.secret

raft:
  # These values suit a LAN. Over long distances: heartbeat 500ms, election_timeout 5s.
  heartbeat: 100ms
  election_timeout: 1s

logging:
  level: info # debug, info, warn, error
  format: console # console for people, json for programs
  # file: ./data/node/debros.log
