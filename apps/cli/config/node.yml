# The configuration of a peer-ring node. Every field has its default, except the name and members.
#
# Omitted fields have the values shown here. Environment variables override this file. A field's
# variable is PEER_RING_ plus its path in upper case, joined by "_", so listen.peers is
# PEER_RING_LISTEN_PEERS. Strings need no quotes. Other values are parsed as YAML: a list is
# [a, b], no value is null, and one variable can hold a whole block, such as PEER_RING_NAMESPACES.
# PEER_RING_NAMESPACES_DEFAULT_N sets n of one namespace. Any namespace other than default must be
# defined in this file. In the variable, - and . in its name become _.
#
# Durations (fields ending in _ms) and sizes in bytes accept units, such as 60s, 1h30m or 64MiB.
# Blocks whose names begin with x- are ignored, so you can use them for YAML anchors.
#
#   peer-ring node --config node.yml --check          validates the file, and checks that this
#                                                     machine has the addresses and directories
#   peer-ring node --config node.yml --print-config   prints the effective configuration
#   peer-ring config reload                           applies this file to a running node, as far as
#                                                     that is possible; SIGHUP does the same

# The cluster's name. Nodes of another cluster are rejected.
cluster: peer-ring

node:
  # The permanent name of the node's seat. Any node that starts under this name takes over that place
  # in the ring. Defaults to the host name.
  name: n1
  # A partition's owners are spread over zones. The weight is the node's relative share of partitions,
  # 1 by default. Weight 0 owns nothing. Both can be set in the node's entry in discovery.static
  # instead.
  zone: null
  weight: null
  # Number of threads, one shard each. 0 means one per core, but only one on two cores.
  threads: 0
  # What links to peers travel in. plain: frames directly over TCP or TLS, or gRPC where the peer or a
  # proxy takes nothing else. grpc: only gRPC, which takes more CPU time.
  link_carrier: plain

listen:
  # For peers. Other machines cannot reach 127.0.0.1. Use 0.0.0.0 to listen on all addresses.
  peers: 127.0.0.1:7601
  # For Redis clients. null disables it.
  resp: 127.0.0.1:7401
  # For HTTP clients, probes and metrics. null disables it.
  http: 127.0.0.1:7501
  # For orders that change the cluster, such as 127.0.0.1:7701. The port for HTTP clients then refuses
  # them, and names this one. With null, that port takes them.
  operate: null
  # For Envoy's rate limit service, such as 127.0.0.1:7801. null disables it.
  grpc: null

# The host:port at which peers reach this node, if it differs from the listen address. If the node has
# an entry in discovery.static, that entry's address applies.
advertise: null

# How the node finds its peers. Give one block, named after the source.
discovery:
  # Nodes of the cluster, including this one. A node joins if it lists at least one member, and the
  # other members then learn of it. A reload applies this list.
  static:
    members:
      - name: n1
        # The address at which peers reach this member.
        address: 127.0.0.1:7601
        # In a node's own entry, these are an alternative to node.zone and node.weight.
        zone: null
        weight: null
  # To use one of the blocks below instead of static, remove the first # from its lines. Each field
  # shows its default. These sources find nodes but do not know how many to expect, so
  # ring.bootstrap_expect is required. A node announces node.name, node.zone, node.weight and
  # advertise. swim, etcd and zookeeper require advertise if peers cannot connect to the address in
  # listen.peers, such as 0.0.0.0:7601.
  #
  # DNS records. Set either srv, or host and port. With srv, the first label of each host is the
  # node's name. With host and port, the node at each address reports its own name.
  #dns:
  #  # Such as _peers._tcp.peer-ring.prod.svc.cluster.local.
  #  srv: null
  #  host: null
  #  port: null
  #  # DNS servers, as ip:port. If empty, the system's servers are used. With srv, these servers also
  #  # resolve the hosts, and the system resolves any host that they do not know.
  #  servers: []
  #  # Records are queried again when their TTL expires. The TTL is clamped to this range.
  #  ttl_min_ms: 1000
  #  ttl_max_ms: 30000
  #  # Query timeout.
  #  timeout_ms: 2000
  #  # The retry delay starts at min_ms and doubles with each failure, up to max_ms.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000
  #  # A node that is missing from the responses for this long is forgotten.
  #  forget_after_ms: 30000
  #  # If there are no records, or some addresses do not respond, the node waits this long before it
  #  # treats the nodes found so far as complete.
  #  settle_after_ms: 3000
  #
  # Gossip among the nodes themselves (SWIM), by UDP; no registry is needed.
  #swim:
  #  # Where this node listens for gossip.
  #  listen: 0.0.0.0:7946
  #  # The host:port to which peers send gossip. Defaults to the host of advertise or listen.peers,
  #  # with the port of listen.
  #  advertise: null
  #  # Nodes to contact when joining, as host:port. Two are enough, and one may be this node.
  #  seeds: []
  #  # One or more shared secrets of at least 16 bytes. The first signs, and all verify. To rotate the
  #  # key without downtime, give all nodes [old, new], then [new, old], then [new].
  #  keys: []
  #  # Instead of keys, a file with one key per line. It is checked every few seconds, so keys can
  #  # change without a restart. An unusable file is reported, and the current keys stay in use.
  #  keys_file: null
  #  # Maximum datagram size. Must be the same on all nodes.
  #  datagram_bytes_max: 1400
  #  # How often this node probes another one, and how long it waits for the answer before it asks
  #  # others to probe.
  #  probe_interval_ms: 1000
  #  probe_timeout_ms: 400
  #  # How often updates are gossiped.
  #  gossip_interval_ms: 200
  #  # How often down nodes are contacted to see whether they are back.
  #  heal_interval_ms: 10000
  #  # A node that is down for this long is forgotten.
  #  forget_after_ms: 600000
  #  # How long a node that finds no peers waits before it assumes that it is the first.
  #  settle_after_ms: 3000
  #  # Maximum clock skew between two nodes. Older datagrams are treated as replays.
  #  clock_skew_max_ms: 60000
  #
  # Each node registers a key in etcd, which lasts as long as its lease. Requires a build with the
  # feature `etcd`.
  #etcd:
  #  # http://host:port or https://host:port each, at least one.
  #  endpoints: []
  #  # The key prefix. Each peer-ring cluster needs its own.
  #  prefix: /peer-ring/nodes/
  #  # The key of a killed node expires after this time. Must be whole seconds.
  #  lease_ttl_ms: 10000
  #  # Request timeout.
  #  timeout_ms: 3000
  #  # User name and password file, if etcd requires authentication.
  #  user: null
  #  password_file: null
  #  # PEM files. https requires the CA of etcd's certificate. Set this node's certificate and key if
  #  # etcd requires a client certificate.
  #  ca_file: null
  #  cert_file: null
  #  key_file: null
  #  # As for dns.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000
  #
  # Each node registers an ephemeral znode in ZooKeeper (3.6 or later), which lasts as long as its
  # session.
  #zookeeper:
  #  # host:port each, at least one.
  #  servers: []
  #  # The parent path. Each peer-ring cluster needs its own.
  #  path: /peer-ring/nodes
  #  # The znode of a killed node expires after this time.
  #  session_timeout_ms: 10000
  #  # User name and password file for the digest scheme, if required.
  #  user: null
  #  password_file: null
  #  # Access to the znodes that this node creates: open, creator or creator_and_readers. Defaults to
  #  # creator if a user is set, and to open otherwise.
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
  #  # The namespace of the service or pods. Defaults to this pod's namespace.
  #  namespace: null
  #  # The port for peers: a number, or its name in the service or the pod.
  #  port: 7601
  #  # How nodes are reached: by ip or by hostname.
  #  address: ip
  #  # The API server, its CA certificate, and the token file. The defaults are those that Kubernetes
  #  # provides to the pod.
  #  api_url: null
  #  ca_file: null
  #  token_file: null
  #  # The request timeout, and the interval at which a watch is renewed (whole seconds).
  #  timeout_ms: 10000
  #  watch_ms: 60000
  #  # As for dns.
  #  backoff:
  #    min_ms: 100
  #    max_ms: 5000

# How the key space is divided, and when that changes. The first three fields apply when the cluster
# is founded. A joining node adopts the existing ring, whatever they say.
ring:
  # How partitions are placed on members:
  #   balanced    as even as whole numbers allow, with close to the fewest moves
  #   tokens      consistent hashing with 64 virtual nodes for each unit of weight
  #   rendezvous  highest random weight: the fewest moves, statistically even
  #   modulo      round-robin, for a fixed set of members
  #   full        every member with a non-zero weight owns everything; 16 members at most
  strategy: balanced
  # How many partitions there are: a power of two up to 32768; for modulo, any number.
  # `peer-ring ring apply --partitions` changes it later.
  partitions: 256
  # Number of owners per partition (1 to 16), if there are enough members. full uses the number of
  # members instead.
  replicas: 3
  # A cluster is founded when this many nodes without a ring see each other. They must also be a
  # majority of the nodes that discovery reports. Defaults to the number of members in
  # discovery.static, and is required with any other source. A node that would found a cluster alone
  # first waits slightly longer than links.backoff_max_ms, so that members of a cluster it has
  # forgotten can reconnect. Clusters that were founded separately never merge.
  bootstrap_expect: null
  # How members are added and removed: automatic (by the cluster) or manual (by an operator, with
  # `peer-ring ring apply`). Both modes replace a node that lost its data, and reassign a dead node's
  # role as primary.
  change: automatic
  # How long membership must be stable before the ring changes, so that ten nodes starting together
  # cause one change.
  settle_delay_ms: 2000
  # A member that is down for this long is evicted, and its partitions are reassigned. 0 disables
  # eviction.
  evict_after_ms: 600000
  # How long the others wait for the node whose turn it is to propose a change.
  patience_ms: 1000
  # Whether an eviction or a join waits if it would leave fewer owners than replicas, or fill a node's
  # memory or disk. `peer-ring status` then says why. false also lets a `leave` or `apply` pass
  # that does not fit.
  hold_back: true
  # Whether members that are down are evicted as soon as there is a new node for each. So is one
  # without a data directory whose pod is deleted. Otherwise both wait for evict_after_ms.
  replace_at_once: true
  # Whether the tombstones of agreed records are collected without a member that is down, once they
  # take 8 % of the memory limit. That member compares its records with another's when it is back.
  collect_without_absent: true
  # Whether a node hands off its partitions before it shuts down, and the timeout for that. With false
  # a stopped node is expected back soon, so a rolling restart moves no data. With null it hands off
  # if it has no data directory, or its StatefulSet shrinks, and as many nodes as replicas stay or join.
  leave_on_stop: null
  leave_timeout_ms: 600000

# Per-shard limits on data transfers between nodes, and the settings of repair.
transfers:
  # Maximum number of pages (up to 256 KB each) requested or offered at a time.
  pages_max: 64
  # Maximum bytes of records per second, in and out. Pages that commands are waiting for are
  # transferred immediately, and other pages are delayed to compensate.
  bytes_per_second: 67108864
  # A request is retried if the peer is silent for this long.
  timeout_ms: 2000
  # Transfers wait while more than this many requests are in flight.
  foreground_max: 1024
  # The interval at which the owners of a partition compare their records. 0 turns this exchange off,
  # and with it the collection of tombstones. Use the same value on all nodes.
  exchange_every_ms: 5000
  # The minimum age of a tombstone that is collected.
  tombstone_grace_ms: 10000
  # The exchange copies every record to all owners. So it is off if the n of a namespace is less than
  # ring.replicas, unless this is true.
  fill_all_owners: false
  # For sloppy namespaces. A node takes no more hints for a partition when it has held some for this
  # long, and none at all while its hints take this much memory. It never drops a hint that it took.
  hint_window_ms: 600000
  hint_bytes_max: 67108864

data:
  # The directory in which the node persists its records and its votes on the ring. It must not be
  # shared. Without a directory, all state is in memory. Data that all owners of a partition lose at
  # once is then lost without notice. The node also counts as new at each start, although the others
  # keep its seat, so a cluster that loses a majority of its voters at once needs
  # `peer-ring ring recover`.
  directory: null
  # When writes are synced to disk: always (before the acknowledgement), interval (within one second)
  # or never (left to the operating system). No mode loses data when only the process dies. null is
  # interval.
  durability: null
  # What the node does when the disk takes no more records. refuse: its copies count for no write until
  # there is room. memory: it reports that, and goes on in memory; what it acknowledges from then on ends
  # with its process. null is refuse, except in a directory that release 7cb4d08 has left, while
  # durability is null too.
  when_full: null
  # Maximum bytes of values in memory, such as 512MiB. Other values are read from disk on demand. Keys
  # always stay in memory. null keeps all values in memory. A node with this limit never continues
  # without its disk.
  cache_bytes_max: null
  # The memory that records may take. The node warns at 80 %, and refuses new data at the limit. If
  # unset, it is two thirds of what requests leave of the memory of the machine or its control group.
  memory_bytes_max: null
  # How much of that one app beside others may take, such as the limiter. It does not bind the store,
  # whose namespaces have quotas.
  app_percent_max: 50

requests:
  # The request timeout, unless the client sets one. Large writes get 1.25 s more per MiB.
  timeout_ms: 2000
  # Maximum number and bytes of in-flight requests per shard. Further requests are rejected.
  inflight_max: 16384
  inflight_bytes_max: 268435456
  # If a replica is slow, a read is also sent to a spare replica. The delay follows the slow replica's
  # usual latency, within this range. A change goes to another owner after half of the maximum.
  # At the default, that wait grows with the measured round trips, and up to twofold with the time of
  # a disk write; any other value is used unchanged. If a disk write takes over 50 ms, set the maximum
  # to five times a round trip that includes one, or owners outbid a primary that is only slow. The
  # wait also grows with large records, as if they went twice at 4 MiB/s. Raise the maximum for slower
  # links, and for those on which about a second's worth of records may queue up.
  hedge_after_min_ms: 5
  hedge_after_max_ms: 250
  # The most work of one command, transaction or script, at the owner that runs it. Other commands of
  # its thread wait, up to about 0.4 s at this least value.
  steps_max: 5000000

membership:
  # How often each peer is probed.
  probe_interval_ms: 500
  # An unresponsive peer is marked suspect, and then down, after these times. A peer whose link breaks
  # is marked down immediately.
  suspect_after_ms: 1500
  down_after_ms: 5000

links:
  # Maximum bytes queued for sending on one link. Further messages are rejected immediately. Large
  # messages (over 256 KiB) have their own queue, and small messages overtake them.
  queue_bytes_max: 67108864
  large_queue_bytes_max: 268435456
  # How long a connection or handshake may take.
  connect_timeout_ms: 3000
  # The delay before reconnecting. It doubles from the minimum up to the maximum.
  backoff_min_ms: 50
  backoff_max_ms: 2000
  # How often an idle link is checked.
  keepalive_ms: 5000
  # The node exits with an error if, for this long, another node uses its name or all reachable peers
  # report that it belongs to another cluster.
  conflict_timeout_ms: 10000
  # The highest wire protocol version to use. Two nodes use the highest version that both support,
  # which `peer-ring status` shows. During an upgrade, set the old release's version to keep a
  # rollback possible. null means the newest. Changes, such as INCR and SET NX, need version 4 on every member.
  wire_max: null

# The namespaces that the cluster is founded with. `default` always exists. Afterwards
# `peer-ring namespace` changes them, and a node warns where its file differs.
namespaces:
  default:
    # Number of replicas. Defaults to ring.replicas, or to all owners in a full ring.
    n: 3
    # How many replicas must answer a read (r) and acknowledge a write (w). Both default to a majority
    # of n.
    r: null
    w: null
    # The time to live of records written without one. null means that they never expire.
    ttl_ms: null
    # agreed: the owners agree on every write, so all commands on a key are linearizable. quorum: plain
    # writes go to all owners at once, and the last one wins. null means agreed, unless r, w or sloppy is
    # set. quorum-clock: a write first asks a majority for its versions. causal: sessions see causes
    # before effects, even at one owner. siblings: concurrent writes are all kept.
    consistency: null
    # How siblings become one value when they are read: set (JSON arrays), map (JSON objects) or
    # counter. null leaves that to the client.
    merge: null
    # Whether other nodes acknowledge a write or a delete when fewer than w owners answer. They keep it
    # as a hint until the owners have it. Reads may miss it until then.
    sloppy: false
    # Whether keys are evicted when the records of a node take 75 % of data.memory_bytes_max: first
    # those that were not read lately, and of these the ones that expire first.
    cache: false
    # The most that its records take on one node, such as 512MiB. At the limit a cache evicts keys, and
    # any other namespace refuses new data. null means no limit of its own.
    memory_bytes_max: null
    # How long its updates are kept, such as 10m. Watches, keyspace notifications and client-side caching
    # need that. The namespace must be agreed, and no cache. null keeps none.
    history_ms: null

fronts:
  # Limits. All but that on memory apply to each front separately.
  limits:
    # Maximum size of a key and of a value.
    key_bytes_max: 1048576
    value_bytes_max: 33554432
    # Maximum concurrent connections. Further connections get an error and are closed, but HTTP still
    # answers probes and operators. If the open-file limit (ulimit -Hn) is too low, the node lowers
    # this limit. It logs that if you changed the limit or fewer than 1000 connections remain.
    connections_max: 10000
    # Maximum number and bytes of in-flight commands per connection. Further commands wait.
    pipeline_max: 1024
    pipeline_bytes_max: 33554432
    # Maximum size and argument count of a Redis request. A client that exceeds either is
    # disconnected.
    request_bytes_max: 67108864
    arguments_max: 1048576
    # Maximum bytes of replies that a client has not read, and how long they may stay unread. A client
    # that exceeds either is disconnected.
    output_bytes_max: 134217728
    stall_timeout_ms: 30000
    # Maximum total bytes of requests, replies and messages on all ports, not counting small ones. A
    # request that does not fit gets an overload error; replies may take as much again. Records have a
    # limit of their own, data.memory_bytes_max. If a control group limits memory, the node lowers this
    # limit, requests.inflight_bytes_max and both queue limits of links to fit into half of that memory,
    # and logs it. Only limits at their defaults are lowered.
    memory_bytes_max: 1073741824
  resp:
    # The one namespace that the Redis protocol serves.
    namespace: default
    # Whether FLUSHALL and FLUSHDB may delete every key of that namespace.
    allow_flush: false
    # An idle connection is closed after this time. null disables the timeout.
    idle_timeout_ms: null
  http:
    # How long a new client may take to send the head of its first request. Between requests, a client
    # may be idle for this time or eleven minutes, whichever is longer.
    head_timeout_ms: 60000
    # How long a client may take to send a request's body.
    body_timeout_ms: 30000

limiter:
  # A file of named rate limits, which is read again when it changes. With null, every request brings its
  # own limit.
  rules: null

pubsub:
  # The keyspace notifications, in the letters of Redis's notify-keyspace-events, such as KEA. They need a
  # namespace with a history. CONFIG SET changes them at one node, until it restarts.
  keyspace_events: null
  # The largest message.
  message_bytes_max: 8388608
  # A subscriber is dropped when a message comes while so much waits for it.
  subscriber_bytes_max: 33554432
  # While so much waits for all subscribers together, a 32nd of that bound holds for each.
  queued_bytes_max: 268435456
  # While so much waits for a peer, further messages for it are lost.
  backlog_bytes_max: 33554432
  # The names of this node's subscriptions, with 128 bytes more for each.
  subscription_bytes_max: 67108864
  # The number of this node's watches. A tenth of them may be of prefixes.
  watches_max: 10000

# Certificates are PEM files, which are read again when they change. `peer-ring certs` makes some.
tls:
  # disabled, required, or optional: both, on the same port. Between peers TLS is mutual. The mode of
  # http also applies to listen.operate and listen.grpc.
  peers: disabled
  resp: disabled
  http: disabled
  # The node's certificate and its key. For peers it must have the DNS name CLUSTER.cluster.internal.
  certificate: null
  key: null
  # One or more authorities that sign the certificates of peers.
  authority: null
  # The certificate that clients see, if it is another one, and its key.
  front_certificate: null
  front_key: null

users:
  # The users, with the hashes of their passwords and their rights. It is read again when it changes.
  # `peer-ring user` writes it. With null, everybody has every right.
  file: null

stop:
  # How long in-flight requests may take to finish after SIGTERM or SIGINT. A second signal stops the
  # node immediately.
  grace_ms: 5000

log:
  # The level of the log on standard error: off, error, warn, info, debug, trace, or a filter such as
  # warn,peer_ring=debug. Level names of other programs are accepted, such as warning, or verbose for
  # debug. A filter in PEER_RING_LOG takes precedence. The discovery client libraries log every
  # attempt, so they are silenced unless the filter names them, as in kube_client=info.
  level: info
  # text for people, json for programs.
  format: text
  # A request that takes so long is logged, at most one a second, and shown on the dashboard. null
  # turns that off.
  slow_ms: 100

# Traces show the way of a request through the cluster. `peer-ring explain` needs no setting.
traces:
  # One of so many requests is traced, such as 10000. With null, only those that ask for it are.
  sample_every: null
  # The OpenTelemetry collector that gets this node's traces by gRPC, such as http://127.0.0.1:4317.
  # Requires a build with the feature `otlp`.
  otlp: null

# Writes keys of its own, and checks that reads at this node and at others return them.
canary:
  # The pause between two checks, such as 1s. null turns the canary off.
  every_ms: null
  # Where it writes. Create this namespace with the settings that you want checked.
  namespace: canary

# Records the inputs of the node's actors for `peer-ring flight replay`. Anyone who can read a
# recording can read everything that clients wrote.
flight:
  # The directory for recordings, one per node start. null disables recording.
  directory: null
  # The size of a recording's head, which has the first 300,000 or so small client requests.
  bytes_max: 67108864
  # Its tail keeps the last inputs: of this time, as far as this size allows. A replay needs every input
  # since startup, so it ends where the tail has dropped some. With size 0, recording stops at the head.
  tail_ms: 21600000
  tail_bytes_max: 268435456
  # Maximum number of recordings per node in the directory. The oldest are removed at startup,
  # and before them those that ended within ten seconds.
  recordings_max: 4
