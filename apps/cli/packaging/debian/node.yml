# A cluster of one node, for this machine only. /usr/share/doc/peer-ring has operating.md, which sets up a
# cluster, and node.yml, which has every field.
data:
  directory: /var/lib/peer-ring/data
node:
  name: n1
discovery:
  static:
    members:
      - {name: n1, address: '127.0.0.1:7601'}
