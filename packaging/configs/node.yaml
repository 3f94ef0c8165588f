# The node run by debros-node.service. "debros config init FILE" writes a file that explains all settings.
#
# Unchanged, it starts a new cluster. To join one instead, do this before the first start: set both addresses, and copy
# cluster.secret from a member's data directory to /opt/debros/data, readable only by the user debros.

node:
  data_dir: /opt/debros/data
  listen_addresses:
    - /ip4/0.0.0.0/tcp/4001

database:
  rqlite_port: 5001
  rqlite_raft_port: 7001
  # rqlite_join_address: 10.0.0.1:7001 # of a member

# discovery:
#   raft_adv_address: 10.0.0.2 # how others reach this machine

http:
  host: 127.0.0.1

# gateway:
#   apps: [board=example.org] # the same on every node; opens ports 80 and 443
