# Alarms of a Holdfast cluster for Prometheus. They expect the nodes to be scraped as the job `holdfast`; with more than
# one cluster in that job, give each its own.
groups:
  - name: holdfast
    rules:
      # Everything that a node says about itself is missing when it is down.
      - alert: HoldfastNodeDown
        expr: up{job="holdfast"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer: one more failure may cost the majority'
      - alert: HoldfastMajorityDown
        expr: sum(up{job="holdfast"}) <= count(up{job="holdfast"}) / 2
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: 'only {{ $value }} of the nodes answer, which is no majority: nothing is granted, and locks end'
      # Where nodes are discovered, as in Kubernetes, those that are gone are no targets, and have no `up` at all.
      - alert: HoldfastNoNodes
        expr: absent(up{job="holdfast"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Prometheus knows no node of the job holdfast: all are gone, or nobody watches them'
      - alert: HoldfastNoLeader
        expr: holdfast_has_leader == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} knows no leader: nothing is granted there'
      - alert: HoldfastNotReady
        expr: holdfast_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is behind, or waits for a snapshot'
      - alert: HoldfastMemberDisconnected
        expr: holdfast_peer_connected == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $labels.peer }}'
      - alert: HoldfastMemberBehind
        expr: holdfast_peer_behind_entries > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.peer }} lacks {{ $value }} log entries: its disk or network is too slow'
      - alert: HoldfastLeaderChanges
        expr: max(increase(holdfast_leader_changes_total[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: 'the leader changes again and again: look at the disks and the network of the nodes'
      - alert: HoldfastDiskLow
        expr: holdfast_disk_low == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is short of disk space'
      - alert: HoldfastMemoryNearLimit
        expr: max(holdfast_memory_used_bytes / holdfast_memory_limit_bytes) > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'locks and sessions take {{ $value | humanizePercentage }} of their memory; beyond it new ones are refused'
      - alert: HoldfastMemoryLow
        expr: holdfast_memory_low == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is short of memory'
      - alert: HoldfastDiskHangs
        expr: holdfast_log_write_under_way_seconds > 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: 'the disk of {{ $labels.instance }} does not complete a write'
      - alert: HoldfastDiskSlow
        expr: histogram_quantile(0.9, sum by (instance, le) (rate(holdfast_log_write_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'one of ten writes to the log of {{ $labels.instance }} takes more than {{ $value | humanizeDuration }}'
      - alert: HoldfastCommitsSlow
        expr: histogram_quantile(0.9, sum by (instance, le) (rate(holdfast_commit_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'one of ten commits takes more than {{ $value | humanizeDuration }}: a majority has slow disks or a slow network'
      - alert: HoldfastConnectionsNearLimit
        expr: holdfast_connections > 0.8 * holdfast_connections_max
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} clients, and soon refuses more: raise its limit on open files'
      - alert: HoldfastStatesDiffer
        expr: increase(holdfast_digest_differences_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: 'the states of the nodes differ: keep their folders, and report this bug'
