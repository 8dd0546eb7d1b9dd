# Prometheus alerting rules for Holdfast. Scrape a cluster as the job `holdfast`, and further clusters as jobs such as
# `holdfast-staging`, or from other Kubernetes namespaces. The labels `job` and `namespace` identify a cluster, so every
# aggregation must keep both.
groups:
  - name: holdfast
    rules:
      # A node that is down exports no metrics, so these rules use `up`.
      - alert: HoldfastNodeDown
        expr: up{job=~"holdfast.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is down: one more failure may cause quorum loss'
      # With service discovery, as in Kubernetes, a node that is gone is not a target and has no `up` series. So the size
      # of the cluster comes from the nodes or, if none reports it, from the most targets in the last hour.
      - alert: HoldfastMajorityDown
        expr: >-
          sum by (job, namespace) (up{job=~"holdfast.*"})
          <= (max by (job, namespace) (holdfast_voters > 0)
          or max_over_time(count by (job, namespace) (up{job=~"holdfast.*"})[1h:15s])) / 2
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: 'only {{ $value }} of the nodes are up, which is not a quorum: no lock can be granted or renewed'
      # The job `holdfast` is always expected. Any other cluster is expected for an hour after its last target has gone.
      - alert: HoldfastNoNodes
        expr: >-
          (group by (job, namespace) (last_over_time(up{job=~"holdfast.*"}[1h])) unless on (job, namespace) up{job=~"holdfast.*"})
          or on (job) absent(up{job="holdfast"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Prometheus has no targets for this cluster: all nodes are gone, or the scrape configuration is wrong'
      - alert: HoldfastNoLeader
        expr: holdfast_has_leader == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has no leader and cannot grant locks'
      - alert: HoldfastNotReady
        expr: holdfast_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is not ready: it may be catching up or waiting for a snapshot'
      - alert: HoldfastNodeSlow
        expr: holdfast_slow == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is slower than the other members (cause: {{ $labels.cause }})'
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
          summary: '{{ $labels.peer }} is {{ $value }} log entries behind the leader: check its disk and network'
      # A rolling update can change the leader once per voter. `increase` extrapolates, and would report more than that.
      - alert: HoldfastLeaderChanges
        expr: >-
          max by (job, namespace) (changes(holdfast_leader_changes_total[15m]) - resets(holdfast_leader_changes_total[15m]))
          > max by (job, namespace) (clamp_min(holdfast_voters, 3))
        labels: { severity: warning }
        annotations:
          summary: 'the leader changes frequently: check the disks and the network of the nodes'
      - alert: HoldfastDiskLow
        expr: holdfast_disk_low == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is low on disk space'
      - alert: HoldfastTenantNearQuota
        expr: max by (job, namespace, identity, resource) (holdfast_identity_usage / holdfast_identity_quota) > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.identity }} uses {{ $value | humanizePercentage }} of its quota for {{ $labels.resource }}'
      # The limits that are left out have their own alerts.
      - alert: HoldfastNearLimit
        expr: >-
          max by (job, namespace, limit) (holdfast_limit_usage{limit!~"memory|connections|identity"} / holdfast_limit_max) >= 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the limit {{ $labels.limit }} is in use: run holdfast status'
      - alert: HoldfastMemoryNearLimit
        expr: max by (job, namespace) (holdfast_memory_used_bytes / holdfast_memory_limit_bytes) > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'locks and sessions use {{ $value | humanizePercentage }} of the memory limit; at the limit, new ones are rejected'
      - alert: HoldfastMemoryLow
        expr: holdfast_memory_low == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is low on memory'
      - alert: HoldfastDiskHangs
        expr: holdfast_log_write_under_way_seconds > 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: 'the disk of {{ $labels.instance }} is stalled: a log write has not completed'
      - alert: HoldfastDiskSlow
        expr: histogram_quantile(0.9, sum by (job, namespace, instance, le) (rate(holdfast_log_write_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'p90 log write latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}'
      - alert: HoldfastCommitsSlow
        expr: histogram_quantile(0.9, sum by (job, namespace, instance, le) (rate(holdfast_commit_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'p90 commit latency is {{ $value | humanizeDuration }}: check the disks and the network of the nodes'
      - alert: HoldfastConnectionsNearLimit
        expr: holdfast_connections > 0.8 * holdfast_connections_max
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} client connections and is near its maximum: look for a leak, or raise its open file limit and memory'
      # Open connections outlive a certificate, so without these alerts an expiry would show only at the next restart.
      # Three weeks is less than the 30 days that remain when ACME clients and cert-manager renew a 90-day certificate.
      - alert: HoldfastCertificateExpiring
        expr: 3 * 86400 <= holdfast_certificate_expires_timestamp_seconds - time() < 21 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'the {{ $labels.port }} certificate of {{ $labels.instance }}, or its CA, expires in {{ $value | humanizeDuration }}: renew it'
      - alert: HoldfastCertificateExpiryImminent
        expr: holdfast_certificate_expires_timestamp_seconds - time() < 3 * 86400
        labels: { severity: critical }
        annotations:
          summary: 'the {{ $labels.port }} certificate of {{ $labels.instance }}, or its CA, has expired or expires within three days: renew it'
      # A certificate and its key are replaced one after the other, and may not match for a moment.
      - alert: HoldfastConfigNotInForce
        expr: holdfast_config_in_force == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot use its current {{ $labels.source }}: changes have no effect, and a restart may fail'
      # The delay covers the distribution of a new file, which takes a minute or two for a Kubernetes secret.
      - alert: HoldfastConfigDiffers
        expr: count by (job, namespace, setting) (count by (job, namespace, setting, value) (holdfast_config_info)) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.setting }} differs between the nodes, so some may accept a revoked key: run holdfast status'
      - alert: HoldfastKeyExpiring
        expr: min by (job, namespace) (holdfast_key_expires_timestamp_seconds) - time() < 7 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'an access key has expired or expires within a week: rotate it, then revoke it'
      # The delay lets a restarted process join a run that its predecessor left unfinished.
      - alert: HoldfastJobFailed
        expr: >-
          max by (job, namespace, lock) (holdfast_job_failing) == 1
          or max by (job, namespace) (holdfast_jobs_failing_unlisted) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'the latest run of {{ or $labels.lock "a job" }} has failed and is not being retried'
      # Every node must agree, so that one with a wrong clock or an outdated state raises no alert.
      - alert: HoldfastJobOverdue
        expr: >-
          min by (job, namespace, lock) (holdfast_job_overdue) == 1
          or min by (job, namespace) (holdfast_jobs_overdue_unlisted) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.lock "a job" }} is overdue: its schedulers are down, or an earlier run hangs'
      # The average ignores a rebalancing, but not a partition that runs only briefly between its failures.
      - alert: HoldfastPartitionsNotRunning
        expr: >-
          max by (job, namespace, group) (avg_over_time((holdfast_group_partitions_not_running > bool 0)[5m:30s])) > 0.5
          or max by (job, namespace) (avg_over_time((holdfast_groups_unlisted > bool 0)[5m:30s])) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'partitions of {{ or $labels.group "a group" }} are not running'
      # The delay covers a deployment that stops all workers first. A group whose partitions are all paused needs no workers.
      # The averages detect workers that keep crashing, and so are never gone for the whole delay. They also count the time
      # in which a crashed worker's session blocks its partitions, because that is part of the same outage.
      - alert: HoldfastGroupHasNoWorkers
        expr: >-
          (max by (job, namespace, group) (holdfast_group_workers) == 0
          or min by (job, namespace, group) (
          avg_over_time(((holdfast_group_workers == bool 0) + holdfast_group_partitions_not_running > bool 0)[10m:30s]) > 0.5
          and changes((holdfast_group_workers == bool 0)[10m:30s]) > 3))
          and min by (job, namespace, group) (holdfast_group_partitions - holdfast_group_partitions_paused) > 0
          or min by (job, namespace) (holdfast_groups_without_workers_unlisted) > 0
          or min by (job, namespace) (
          avg_over_time((holdfast_groups_without_workers_unlisted + holdfast_groups_unlisted > bool 0)[10m:30s]) > 0.5
          and changes((holdfast_groups_without_workers_unlisted > bool 0)[10m:30s]) > 3)
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.group "a group" }} has lost all its workers'
      # A pause with a duration ends by itself, and does not count.
      - alert: HoldfastPauseForgotten
        expr: max by (job, namespace) (holdfast_pause_oldest_age_seconds) > 24 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'a pause without a duration has lasted for more than a day: run holdfast pause to list the pauses'
      # The delay covers the quarantine that the default TTL causes.
      - alert: HoldfastInQuarantine
        expr: max by (job, namespace) (holdfast_quarantine_remaining_seconds) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'a restored cluster still withholds locks: run holdfast quarantine to see for how long'
      - alert: HoldfastRunHistoryFull
        expr: max by (job, namespace) (increase(holdfast_runs_evicted_prematurely_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: 'the history of job runs is full, and has evicted runs that may execute again'
      - alert: HoldfastStatesDiffer
        expr: increase(holdfast_digest_differences_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: 'the states of the nodes have diverged: keep their data directories and report this bug'
