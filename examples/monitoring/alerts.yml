# Alerts for Prometheus. `page` names a section of docs/operating.md.
groups:
  - name: peer-ring
    rules:
      - alert: PeerRingNodeDown
        expr: up{job="peer-ring"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          page: a-node-died
      - alert: PeerRingRequestsFail
        expr: sum by (instance) (rate(peer_ring_requests_failed_total[5m])) > 0.01 * sum by (instance) (rate(peer_ring_request_seconds_count[5m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} fails more than 1 % of its requests"
      - alert: PeerRingDataLost
        expr: peer_ring_partitions_lost + peer_ring_partitions_in_doubt + peer_ring_partitions_suspect > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found that writes were lost, or may be"
          page: check-for-damage
      - alert: PeerRingStaleReads
        expr: increase(peer_ring_canary_checks_total{outcome="stale"}[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has seen a read miss an acknowledged write"
      - alert: PeerRingDiskFails
        expr: peer_ring_votes_unkept + peer_ring_records_unkept + peer_ring_records_disk_given_up > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its data directory"
      - alert: PeerRingDiskDamaged
        expr: peer_ring_records_damaged + increase(peer_ring_cache_loads_failed_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged records on its disk"
          page: replace-a-node
      - alert: PeerRingNoRing
        expr: peer_ring_ring_epoch == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no ring"
      - alert: PeerRingNoMajority
        expr: peer_ring_partitions_without_majority > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no majority of the owners of {{ $value }} partitions"
          page: most-nodes-are-lost
      - alert: PeerRingChangeHeldBack
        expr: peer_ring_ring_held_back == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds back an eviction or a join that would do harm; `peer-ring status` says why"
          page: a-node-died
      - alert: PeerRingLinkDown
        expr: peer_ring_link_up{lane="foreground"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no link to {{ $labels.peer }}"
          page: a-node-died
      - alert: PeerRingCopiesMissing
        expr: peer_ring_copies_missing + peer_ring_partitions_under_replicated + peer_ring_replicas_pending > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has known of missing copies for 15 minutes"
      - alert: PeerRingMoveTakesLong
        expr: peer_ring_ring_moving == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen the ring move for an hour; see `peer-ring transfers`"
      - alert: PeerRingMemoryShort
        expr: peer_ring_memory_bytes > 0.8 * (peer_ring_memory_bytes_max > 0) unless increase(peer_ring_keys_evicted_total[15m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used 80 % of its memory limit"
          page: grow
      - alert: PeerRingTombstonesPileUp
        expr: peer_ring_tombstones_bytes > 0.2 * (peer_ring_memory_bytes_max > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has tombstones in a fifth of its memory"
          page: a-node-died
      - alert: PeerRingDiskShort
        expr: peer_ring_disk_bytes > 0.8 * (peer_ring_disk_bytes_max > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used 80 % of the room on its disk"
          page: grow
      - alert: PeerRingRequestsSlow
        expr: rate(peer_ring_requests_slow_total[5m]) > 0.01 * rate(peer_ring_request_seconds_count[5m])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is slow for more than 1 % of its requests; see `peer-ring explain`"
      - alert: PeerRingCanaryIsBlind
        expr: increase(peer_ring_canary_checks_total{outcome="failed"}[15m]) > 0 unless on (instance) increase(peer_ring_canary_checks_total{outcome="fresh"}[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a canary whose checks all fail"
      - alert: PeerRingClientsRefused
        expr: increase(peer_ring_kv_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections at its limit"
      - alert: PeerRingHintsRefused
        expr: increase(peer_ring_hints_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses hints at its limit"
      - alert: PeerRingCertificateExpires
        expr: peer_ring_certificate_expires_at_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a certificate that expires within two weeks"
