# A node of peer-ring, with every field at its default, but for the name and the members.
#
# Whatever is left out has the value that stands here. Every field has a variable in the
# environment, which goes before this file: PEER_RING_ and the field's path in capitals, joined by
# "_", so listen.peers is PEER_RING_LISTEN_PEERS. Text is taken as it is. Anything else is YAML: a list
# is [a, b], nothing is null, and a whole block can be given as one value, such as
# PEER_RING_NAMESPACES. PEER_RING_NAMESPACES_DEFAULT_N is n of one namespace, which this file must have
# unless it is default; - and . in its name are _ there.
#
# A time, whose field ends in _ms, may have units (60s, 1h30m), and so may a size in bytes (64MiB).
# Blocks whose names begin with x- are yours, to hold YAML anchors.
#
#   peer-ring node --config node.yml --check          says whether a file is right, and whether this
#                                                     machine has the addresses and directories
#   peer-ring node --config node.yml --print-config   prints what takes effect

# The cluster's name; nodes of another one are refused.
cluster: peer-ring

node:
  # The name of its seat, for ever: who starts under it takes over its place in the ring. The
  # host's name when not given.
  name: n1
  # Where it stands: owners of a partition are spread over zones. And its share of partitions in
  # proportion to the others', 1 when not given; 0 owns nothing. Its entry in discovery.static may
  # say both instead.
  zone: null
  weight: null
  # How many threads it uses, one shard each; 0 for one per core.
  threads: 0

listen:
  # For its peers. Those on other machines do not reach 127.0.0.1: 0.0.0.0 is all addresses.
  peers: 127.0.0.1:7601
  # For clients that speak the Redis protocol; null for nowhere.
  resp: 127.0.0.1:7401
  # For clients that speak HTTP, for probes and for metrics; null for nowhere.
  http: 127.0.0.1:7501

# Where its peers reach it, host:port, if that is not where it listens; as its entry in
# discovery.static says, if it has one.
advertise: null

# Where it finds its peers: one block, named after the source.
discovery:
  # Nodes of the cluster, this one among them. A node joins when it lists one that is a member; the
  # others learn of it. SIGHUP lets the node read this list again.
  static:
    members:
      - name: n1
        # Where its peers reach it.
        address: 127.0.0.1:7601
        # What a node says of itself here need not be said as node.zone and node.weight.
        zone: null
        weight: null
  # Instead of static, one of these blocks: take the first # of its lines away. Each field stands at its
  # default. They find nodes, and do not say how many there are to be: ring.bootstrap_expect must. What a
  # node says of itself to others is node.name, node.zone, node.weight and advertise, which swim, etcd
  # and zookeeper need where listen.peers is no address that others reach, such as 0.0.0.0:7601.
  #
  # The records of a name. Either srv, whose hosts' first labels are the names of nodes; or host and
  # port, where whoever answers at an address says which node it is.
  #dns:
  #  # Such as _peers._tcp.peer-ring.prod.svc.cluster.local.
  #  srv: null
  #  host: null
  #  port: null
  #  # The servers to ask, ip:port each; those of the system when there are none. With srv they are
  #  # asked for the addresses of hosts, too, and the system for those that they do not know.
  #  servers: []
  #  # Records are asked for again when their time to live is over, within these bounds.
  #  ttl_min_ms: 1000
  #  ttl_max_ms: 30000
  #  # How long a server may take to answer.
  #  timeout_ms: 2000
  #  # The pause after the first failure; it doubles with each up to the second figure.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000
  #  # A node that answers leave out for so long does not exist any more.
  #  forget_after_ms: 30000
  #  # How long there may be no record at all, or addresses at which nobody answers, before this node
  #  # takes what it has found for all that there is.
  #  settle_after_ms: 3000
  #
  # Gossip among the nodes themselves (SWIM), by UDP; no registry is needed.
  #swim:
  #  # Where this node listens for gossip.
  #  listen: 0.0.0.0:7946
  #  # Where peers send gossip to it, host:port; when null, the host of advertise, or of
  #  # listen.peers, and the port of listen.
  #  advertise: null
  #  # Nodes to join by, host:port each. Two are enough; this node may be one of them.
  #  seeds: []
  #  # Shared secrets of at least 16 bytes, and at least one. The first signs, each of them verifies:
  #  # to change the key without a pause, give all nodes [old, new], then [new, old], then [new].
  #  keys: []
  #  # Instead of keys, a file with one on each line. It is looked at every few seconds, so that the
  #  # key changes without a restart; what cannot be used is complained of, and the keys stay.
  #  keys_file: null
  #  # Most bytes in a datagram, the same on all nodes.
  #  datagram_bytes_max: 1400
  #  # How often this node probes another one, and how long it waits for the answer before it asks
  #  # others to probe.
  #  probe_interval_ms: 1000
  #  probe_timeout_ms: 400
  #  # How often news are passed on.
  #  gossip_interval_ms: 200
  #  # How often nodes that are down are asked whether they are back.
  #  heal_interval_ms: 10000
  #  # A node that was down for so long does not exist any more.
  #  forget_after_ms: 600000
  #  # How long a node that hears of nobody waits before it takes itself for the first one.
  #  settle_after_ms: 3000
  #  # How far two nodes' clocks may lie apart; older datagrams are taken for replayed ones.
  #  clock_skew_max_ms: 60000
  #
  # A key of each node in etcd, for as long as its lease lives. Only in a build with the feature
  # `etcd`.
  #etcd:
  #  # http://host:port or https://host:port each, at least one.
  #  endpoints: []
  #  # What the keys begin with; each cluster of peer-ring needs one of its own.
  #  prefix: /peer-ring/nodes/
  #  # After how long the key of a node that was killed goes: whole seconds.
  #  lease_ttl_ms: 10000
  #  # How long an answer may take.
  #  timeout_ms: 3000
  #  # The user, and the file with its password, when etcd wants one.
  #  user: null
  #  password_file: null
  #  # In PEM: the authority of etcd's certificate, needed for https; this node's certificate and key,
  #  # when etcd wants one.
  #  ca_file: null
  #  cert_file: null
  #  key_file: null
  #  # As for dns.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000
  #
  # An ephemeral znode of each node in ZooKeeper, 3.6 or later, for as long as its session lives.
  #zookeeper:
  #  # host:port each, at least one.
  #  servers: []
  #  # Below which path; each cluster of peer-ring needs one of its own.
  #  path: /peer-ring/nodes
  #  # After how long the znode of a node that was killed goes.
  #  session_timeout_ms: 10000
  #  # The user of the scheme digest, and the file with its password, if one is wanted.
  #  user: null
  #  password_file: null
  #  # Who else may read and change what this node creates: open, creator or creator_and_readers;
  #  # creator when null and there is a user, else open.
  #  access: null
  #  # As for dns.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000
  #
  # The pods of a service or of a label selector in Kubernetes; see examples/kubernetes.
  #kubernetes:
  #  # The headless service whose pods are the nodes, or their labels, such as app=peer-ring.
  #  service: null
  #  selector: null
  #  # The namespace of both; this pod's own when null.
  #  namespace: null
  #  # The port for peers: a number, or its name in the service or the pod.
  #  port: 7601
  #  # How nodes are reached: by ip or by hostname.
  #  address: ip
  #  # The API server, its authority's certificate, and the file with the token; what a pod is given
  #  # when null.
  #  api_url: null
  #  ca_file: null
  #  token_file: null
  #  # How long an answer may take, and after how long a watch is renewed: whole seconds.
  #  timeout_ms: 10000
  #  watch_ms: 60000
  #  # As for dns.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000

# How the key space is divided, and when that changes. The first three are what a cluster is founded
# with; a node that joins takes the ring as it is, and must have the same number of partitions.
ring:
  # How partitions are placed on members:
  #   balanced    as even as whole numbers allow, with next to the fewest moves
  #   tokens      consistent hashing with 64 virtual nodes for each unit of weight
  #   rendezvous  the highest random weight: the fewest moves, as even as chance
  #   modulo      shards dealt to members in turn, for sets of members that do not change
  #   full        every member that has a weight owns everything; 16 members at most
  strategy: balanced
  # How many partitions there are, fixed when the cluster is created: a power of two up to 32768;
  # for modulo, any number.
  partitions: 256
  # How many owners each partition has, when there are so many members: 1 to 16. full goes by the
  # number of members instead.
  replicas: 3
  # A cluster is founded when so many nodes see each other, none of whom has a ring: all that
  # discovery.static lists when not given; with another source it must be given. They must be more
  # than half of those that discovery names. A node that is to found a cluster by itself waits a
  # little longer than links.backoff_max_ms first: members of a cluster that it has forgotten come
  # to it meanwhile. Two clusters that were founded apart never become one.
  bootstrap_expect: null
  # Who lets nodes join and go: automatic, the cluster itself; or manual, an operator, with
  # `peer-ring ring apply`. Both replace a node that lost its data, and pass on what a dead node led.
  change: automatic
  # How long nothing may have come or gone before the ring changes: ten nodes that start together
  # make one change.
  settle_delay_ms: 2000
  # A member that is down for so long is evicted, and others get its partitions; 0 for never.
  evict_after_ms: 600000
  # How long the others wait for the node whose turn it is to propose a change.
  patience_ms: 1000
  # Whether a node that is told to stop hands over first what it owns, and how long that may take.
  # A node that does not is thought to be back soon: a rolling restart moves nothing.
  leave_on_stop: false
  leave_timeout_ms: 600000

# The bounds within which each shard of a node moves data when the ring changes.
transfers:
  # Most pages (of up to 256 KB) that are asked for, or offered, at once.
  pages_max: 64
  # Most bytes of records in a second, in and out. Pages that commands wait for come at once, and
  # the others wait longer for it.
  bytes_per_second: 67108864
  # How long a peer may be silent before what was asked of it is given up and asked again.
  timeout_ms: 2000
  # While more requests than this are under way, data waits for them.
  foreground_max: 1024

data:
  # The directory in which the node keeps its records, and what it must not forget of its votes on the
  # ring, for itself alone. Without one all is in memory: what all owners of a partition lose at once is
  # lost, and nobody says so; and the node is a new one at each start, whose seat the others keep, so that
  # a cluster that loses more than half of its voters at once needs `peer-ring ring recover`.
  directory: null
  # When the disk has what was written: always (before it is acknowledged), interval (a second later at
  # most) or never (when the operating system sees fit). With each, the end of a process loses nothing.
  # When null it is interval, and a node whose disk takes no more goes on in memory, and says so.
  durability: null
  # Most bytes of values in memory, such as 512MiB. The others are read from the disk when they are
  # needed; keys stay in memory. When null, all values do. A node with this bound never goes on
  # without its disk.
  cache_bytes_max: null

requests:
  # How long a request may take when the client does not say. One that writes much has a second more for
  # each 4 MiB.
  timeout_ms: 2000
  # Most requests under way in one shard, and most bytes of them; what exceeds it is refused.
  inflight_max: 16384
  inflight_bytes_max: 268435456
  # When a read turns to a spare replica because another one is late: the time follows what that
  # one usually takes, within these bounds.
  hedge_after_min_ms: 5
  hedge_after_max_ms: 250

membership:
  # How often each peer is probed.
  probe_interval_ms: 500
  # A peer that has not answered for so long is suspect, and then down. One whose link breaks is
  # down at once.
  suspect_after_ms: 1500
  down_after_ms: 5000

links:
  # Most bytes that wait to be sent over one link; what exceeds it is refused at once. Large messages,
  # those of more than 256 KiB, wait for their turn, and small ones pass them.
  queue_bytes_max: 67108864
  large_queue_bytes_max: 268435456
  # How long a connection or handshake may take.
  connect_timeout_ms: 3000
  # The pause before a link is tried again; it doubles up to the second figure.
  backoff_min_ms: 50
  backoff_max_ms: 2000
  # How often an idle link is checked.
  keepalive_ms: 5000
  # How long another node may bear this node's name, or all peers that it reaches say that it is of
  # another cluster, before it gives up with an error.
  conflict_timeout_ms: 10000
  # The newest version of the wire that is spoken: two nodes speak the newest that both know, which
  # `peer-ring status` shows. The old release's number keeps the way back open while a cluster is
  # upgraded.
  wire_max: 3

# How the records of each namespace are kept. `default` is always there.
namespaces:
  default:
    # On how many nodes; on ring.replicas when not given, or all of a full ring's.
    n: 3
    # How many must answer a read, and acknowledge a write; a majority of n when not given.
    r: null
    w: null
    # For how long records live when their writer does not say; for ever when not given.
    ttl_ms: null

fronts:
  # The bounds, for each front by itself.
  limits:
    # A key, and a value.
    key_bytes_max: 1048576
    value_bytes_max: 33554432
    # Connections at once; one more is told so and closed. Fewer where the process may not open so
    # many files (ulimit -Hn), which the log says. HTTP still answers probes and operators then.
    connections_max: 10000
    # Commands under way at once for one connection, and their bytes; what it sends beyond waits.
    pipeline_max: 1024
    pipeline_bytes_max: 33554432
    # One request of the Redis protocol, and its arguments; who sends more is disconnected.
    request_bytes_max: 67108864
    arguments_max: 1048576
    # Replies that a client has not read, and for how long it may leave them unread; who exceeds
    # either is disconnected.
    output_bytes_max: 134217728
    stall_timeout_ms: 30000
    # Requests and replies that all connections of a front hold together, in bytes, small ones not
    # counted; a request that finds no room is told that the node is overloaded. Records have no bound:
    # leave room for them. Where a control group limits memory, this, requests.inflight_bytes_max and
    # both bounds of links are lowered to fit into half of it, as far as they stand at their defaults;
    # the log says so.
    memory_bytes_max: 1073741824
  resp:
    # The one namespace that the Redis protocol serves.
    namespace: default
    # Whether FLUSHALL and FLUSHDB may delete every key of it.
    allow_flush: false
    # After how long a connection that asks nothing is closed; never when null.
    idle_timeout_ms: null
  http:
    # How long a new client may take to send the head of its first request. Between two requests it may
    # pause for eleven minutes, or for as long as this, if this is longer.
    head_timeout_ms: 60000
    # How long a client may take to send a request's body.
    body_timeout_ms: 30000

stop:
  # How long requests under way may take to finish after SIGTERM or SIGINT. A second signal stops
  # at once.
  grace_ms: 5000

log:
  # How much is said on standard error: off, error, warn, info, debug, trace, or a filter such as
  # warn,peer_ring=debug. Other programs' words for a level are understood, such as warning, and verbose
  # for debug. The variable PEER_RING_LOG is such a filter and goes before. What clients of discovery's
  # servers say of each attempt is left out unless it is named: kube_client=info.
  level: info
  # text for people, json for programs.
  format: text

# Records what the node's actors are given, so that `peer-ring flight replay` can put them through
# the same again. Whoever can read a recording can read everything that clients wrote.
flight:
  # The directory of the recordings, one for each start of a node; none is made when null.
  directory: null
  # Most bytes of one recording. A replay needs all since the start, so it ends when it has them:
  # after some 300,000 small requests of clients.
  bytes_max: 67108864
  # Most recordings of a node in the directory; a start removes the oldest to make room.
  recordings_max: 4
