# Unit tests for `promtool test rules`: input series of a cluster, and the alerts that they must fire. rule-tests.ts repeats
# them beside healthy clusters.
rule_files: [../../../docs/monitoring/alerts.yml]
evaluation_interval: 15s
tests:
  - name: all nodes are killed, so none exports metrics
    interval: 15s
    input_series:
      - { series: 'up{job="holdfast", instance="n1"}', values: '1x4 0x20' }
      - { series: 'up{job="holdfast", instance="n2"}', values: '1x4 0x20' }
      - { series: 'up{job="holdfast", instance="n3"}', values: '1x4 0x20' }
      - { series: 'holdfast_has_leader{job="holdfast", instance="n1"}', values: '1x4 stale' }
    alert_rule_test:
      - { eval_time: 1m, alertname: HoldfastMajorityDown, exp_alerts: [] }
      - eval_time: 90s
        alertname: HoldfastMajorityDown
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast }
            exp_annotations:
              summary: 'only 0 of the nodes are up, which is not a quorum: no lock can be granted or renewed'
      - eval_time: 150s
        alertname: HoldfastNodeDown
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1 }
            exp_annotations: { summary: 'n1 is down: one more failure may cause quorum loss' }
          - exp_labels: { severity: warning, job: holdfast, instance: n2 }
            exp_annotations: { summary: 'n2 is down: one more failure may cause quorum loss' }
          - exp_labels: { severity: warning, job: holdfast, instance: n3 }
            exp_annotations: { summary: 'n3 is down: one more failure may cause quorum loss' }
  - name: one of three nodes is down, which is not a quorum loss
    interval: 15s
    input_series:
      - { series: 'up{job="holdfast", instance="n1"}', values: '0x20' }
      - { series: 'up{job="holdfast", instance="n2"}', values: '1x20' }
      - { series: 'up{job="holdfast", instance="n3"}', values: '1x20' }
      - { series: 'holdfast_peer_connected{job="holdfast", instance="n2", peer="n1"}', values: '0x20' }
      - { series: 'holdfast_peer_connected{job="holdfast", instance="n2", peer="n3"}', values: '1x20' }
    alert_rule_test:
      - { eval_time: 3m, alertname: HoldfastMajorityDown, exp_alerts: [] }
      - eval_time: 3m
        alertname: HoldfastNodeDown
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1 }
            exp_annotations: { summary: 'n1 is down: one more failure may cause quorum loss' }
      - eval_time: 3m
        alertname: HoldfastMemberDisconnected
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n2, peer: n1 }
            exp_annotations: { summary: 'n2 cannot reach n1' }
  - name: two of three discovered targets disappear, and stay away for over an hour
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast", instance="n1"}', values: '1x130' }
      - { series: 'up{job="holdfast", instance="n2"}', values: '1x2 stale' }
      - { series: 'up{job="holdfast", instance="n3"}', values: '1x5 stale' }
      - { series: 'holdfast_voters{job="holdfast", instance="n1"}', values: '3x130' }
    alert_rule_test:
      - { eval_time: 5m, alertname: HoldfastMajorityDown, exp_alerts: [] }
      - eval_time: 7m
        alertname: HoldfastMajorityDown
        exp_alerts: &one-node-up
          - exp_labels: { severity: critical, job: holdfast }
            exp_annotations:
              summary: 'only 1 of the nodes are up, which is not a quorum: no lock can be granted or renewed'
      - { eval_time: 70m, alertname: HoldfastMajorityDown, exp_alerts: *one-node-up }
  - name: two of three discovered targets disappear, and the third does not know the voters
    interval: 15s
    input_series:
      - { series: 'up{job="holdfast", instance="n1"}', values: '1x20' }
      - { series: 'up{job="holdfast", instance="n2"}', values: '1x8 stale' }
      - { series: 'up{job="holdfast", instance="n3"}', values: '1x8 stale' }
      - { series: 'holdfast_voters{job="holdfast", instance="n1"}', values: '0x20' }
    alert_rule_test:
      - { eval_time: 5m, alertname: HoldfastMajorityDown, exp_alerts: *one-node-up }
  - name: a cluster shrinks from three members to one, which is not a quorum loss
    interval: 15s
    input_series:
      - { series: 'up{job="holdfast", instance="n1"}', values: '1x20' }
      - { series: 'up{job="holdfast", instance="n2"}', values: '1x8 stale' }
      - { series: 'up{job="holdfast", instance="n3"}', values: '1x4 stale' }
      - { series: 'holdfast_voters{job="holdfast", instance="n1"}', values: '3x3 2x3 1x12' }
    alert_rule_test:
      - { eval_time: 5m, alertname: HoldfastMajorityDown, exp_alerts: [] }
  - name: a partitioned node is up but has no leader; an ordinary election fires no alert
    interval: 5s
    input_series:
      - { series: 'holdfast_has_leader{job="holdfast", instance="n1"}', values: '1 0 1x5 0x20' }
    alert_rule_test:
      - { eval_time: 30s, alertname: HoldfastNoLeader, exp_alerts: [] }
      - eval_time: 1m
        alertname: HoldfastNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast, instance: n1 }
            exp_annotations: { summary: 'n1 has no leader and cannot grant locks' }
  - name: certificates expire in 30 days, in 20 days and in ten minutes; the last one is renewed after it has expired
    interval: 1m
    input_series:
      - {
          series: 'holdfast_certificate_expires_timestamp_seconds{job="holdfast", instance="n1", port="http"}',
          values: '2592000x30',
        }
      - {
          series: 'holdfast_certificate_expires_timestamp_seconds{job="holdfast", instance="n1", port="peer"}',
          values: '1728000x30',
        }
      - {
          series: 'holdfast_certificate_expires_timestamp_seconds{job="holdfast", instance="n2", port="peer"}',
          values: '600x20 31536000x9',
        }
    alert_rule_test:
      - eval_time: 0m
        alertname: HoldfastCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1, port: peer }
            exp_annotations: { summary: 'the peer certificate of n1, or its CA, expires in 20d 0h 0m 0s: renew it' }
      - eval_time: 5m
        alertname: HoldfastCertificateExpiryImminent
        exp_alerts: &imminent
          - exp_labels: { severity: critical, job: holdfast, instance: n2, port: peer }
            exp_annotations:
              summary: 'the peer certificate of n2, or its CA, has expired or expires within three days: renew it'
      - { eval_time: 15m, alertname: HoldfastCertificateExpiryImminent, exp_alerts: *imminent }
      - { eval_time: 25m, alertname: HoldfastCertificateExpiryImminent, exp_alerts: [] }
  - name: an invalid access file stays on disk; a certificate that briefly mismatches its key fires no alert
    interval: 15s
    input_series:
      - { series: 'holdfast_config_in_force{job="holdfast", instance="n1", source="access_file"}', values: '1x3 0x20' }
      - {
          series: 'holdfast_config_in_force{job="holdfast", instance="n1", source="peer_tls"}',
          values: '1x11 0x1 1x10',
        }
    alert_rule_test:
      - { eval_time: 2m, alertname: HoldfastConfigNotInForce, exp_alerts: [] }
      - eval_time: 195s
        alertname: HoldfastConfigNotInForce
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1, source: access_file }
            exp_annotations:
              summary: 'n1 cannot use its current access_file: changes have no effect, and a restart may fail'
  - name: a new access file reaches only two nodes; a rolling change of the access mode fires no alert
    interval: 1m
    input_series:
      - {
          series: 'holdfast_config_info{job="holdfast", instance="n1", setting="access_file", value="new"}',
          values: '1x10',
        }
      - {
          series: 'holdfast_config_info{job="holdfast", instance="n2", setting="access_file", value="new"}',
          values: '1x10',
        }
      - {
          series: 'holdfast_config_info{job="holdfast", instance="n3", setting="access_file", value="old"}',
          values: '1x10',
        }
      - {
          series: 'holdfast_config_info{job="holdfast", instance="n1", setting="access_mode", value="require"}',
          values: '1x10',
        }
      - {
          series: 'holdfast_config_info{job="holdfast", instance="n2", setting="access_mode", value="report"}',
          values: '1x2 stale',
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: HoldfastConfigDiffers, exp_alerts: [] }
      - eval_time: 6m
        alertname: HoldfastConfigDiffers
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, setting: access_file }
            exp_annotations:
              summary: 'access_file differs between the nodes, so some may accept a revoked key: run holdfast status'
  - name: an access key expires in a week, and another has expired
    interval: 1m
    input_series:
      - { series: 'holdfast_key_expires_timestamp_seconds{job="holdfast", instance="n1"}', values: '604860x4 0x5' }
    alert_rule_test:
      - { eval_time: 1m, alertname: HoldfastKeyExpiring, exp_alerts: [] }
      - eval_time: 2m
        alertname: HoldfastKeyExpiring
        exp_alerts: &keyExpiring
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations:
              { summary: 'an access key has expired or expires within a week: rotate it, then revoke it' }
      - { eval_time: 8m, alertname: HoldfastKeyExpiring, exp_alerts: *keyExpiring }
  - name: a pause becomes a day old, and is then resumed
    interval: 1m
    input_series:
      - { series: 'holdfast_pause_oldest_age_seconds{job="holdfast", instance="n1"}', values: '86040+60x13 0' }
    alert_rule_test:
      - { eval_time: 6m, alertname: HoldfastPauseForgotten, exp_alerts: [] }
      - eval_time: 13m
        alertname: HoldfastPauseForgotten
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations:
              summary: 'a pause without a duration has lasted for more than a day: run holdfast pause to list the pauses'
      - { eval_time: 14m, alertname: HoldfastPauseForgotten, exp_alerts: [] }
  - name: a restored cluster is in quarantine for two minutes, and after a second restore for a day
    interval: 1m
    input_series:
      - {
          series: 'holdfast_quarantine_remaining_seconds{job="holdfast", instance="n1"}',
          values: '120 60 0x7 86400-60x7 0',
        }
    alert_rule_test:
      - { eval_time: 1m, alertname: HoldfastInQuarantine, exp_alerts: [] }
      - { eval_time: 6m, alertname: HoldfastInQuarantine, exp_alerts: [] }
      - eval_time: 16m
        alertname: HoldfastInQuarantine
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations:
              summary: 'a restored cluster still withholds locks: run holdfast quarantine to see for how long'
      - { eval_time: 18m, alertname: HoldfastInQuarantine, exp_alerts: [] }
  - name: every write takes half a second
    interval: 15s
    input_series:
      - { series: 'holdfast_log_write_seconds_bucket{job="holdfast", instance="n2", le="0.25"}', values: '0x60' }
      - { series: 'holdfast_log_write_seconds_bucket{job="holdfast", instance="n2", le="0.5"}', values: '0+30x60' }
      - { series: 'holdfast_log_write_seconds_bucket{job="holdfast", instance="n2", le="+Inf"}', values: '0+30x60' }
      - { series: 'holdfast_log_write_seconds_bucket{job="holdfast", instance="n3", le="0.004"}', values: '0+30x60' }
      - { series: 'holdfast_log_write_seconds_bucket{job="holdfast", instance="n3", le="+Inf"}', values: '0+30x60' }
    alert_rule_test:
      - eval_time: 12m
        alertname: HoldfastDiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n2 }
            exp_annotations: { summary: 'p90 log write latency on n2 is 475ms' }
  - name: all targets disappear
    interval: 15s
    input_series:
      - { series: 'up{job="holdfast", instance="n1"}', values: '1x8 stale' }
    alert_rule_test:
      - { eval_time: 2m, alertname: HoldfastNoNodes, exp_alerts: [] }
      - eval_time: 5m
        alertname: HoldfastNoNodes
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast }
            exp_annotations:
              summary: 'Prometheus has no targets for this cluster: all nodes are gone, or the scrape configuration is wrong'
  - name: jobs reach 80% of their limit, while a burst of calls passes and memory has its own alert
    interval: 15s
    input_series:
      - { series: 'holdfast_limit_usage{job="holdfast", instance="n1", limit="jobs"}', values: '7999x8 8000x12' }
      - { series: 'holdfast_limit_max{job="holdfast", instance="n1", limit="jobs"}', values: '10000x20' }
      - { series: 'holdfast_limit_usage{job="holdfast", instance="n2", limit="jobs"}', values: '7999x8 8000x12' }
      - { series: 'holdfast_limit_max{job="holdfast", instance="n2", limit="jobs"}', values: '10000x20' }
      - { series: 'holdfast_limit_usage{job="holdfast", instance="n1", limit="calls"}', values: '1x8 10000x2 1x9' }
      - { series: 'holdfast_limit_max{job="holdfast", instance="n1", limit="calls"}', values: '10000x20' }
      - { series: 'holdfast_limit_usage{job="holdfast", instance="n1", limit="memory"}', values: '90x20' }
      - { series: 'holdfast_limit_max{job="holdfast", instance="n1", limit="memory"}', values: '100x20' }
    alert_rule_test:
      - { eval_time: 2m, alertname: HoldfastNearLimit, exp_alerts: [] }
      - eval_time: 210s
        alertname: HoldfastNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, limit: jobs }
            exp_annotations: { summary: '80% of the limit jobs is in use: run holdfast status' }
  - name: memory fills up, while a starting node has no limit yet
    interval: 15s
    input_series:
      - { series: 'holdfast_memory_used_bytes{job="holdfast", instance="n1"}', values: '0x20' }
      - { series: 'holdfast_memory_limit_bytes{job="holdfast", instance="n1"}', values: '0x20' }
      - { series: 'holdfast_memory_used_bytes{job="holdfast", instance="n2"}', values: '70x8 90x12' }
      - { series: 'holdfast_memory_limit_bytes{job="holdfast", instance="n2"}', values: '100x20' }
      - { series: 'holdfast_memory_low{job="holdfast", instance="n2"}', values: '0x8 1x12' }
    alert_rule_test:
      - { eval_time: 2m, alertname: HoldfastMemoryNearLimit, exp_alerts: [] }
      - eval_time: 5m
        alertname: HoldfastMemoryNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations:
              { summary: 'locks and sessions use 90% of the memory limit; at the limit, new ones are rejected' }
      - eval_time: 5m
        alertname: HoldfastMemoryLow
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast, instance: n2 }
            exp_annotations: { summary: 'n2 is low on memory' }
  - name: a disk hangs, and fills up
    interval: 15s
    input_series:
      - { series: 'holdfast_log_write_under_way_seconds{job="holdfast", instance="n2"}', values: '0 0+15x20' }
      - { series: 'holdfast_disk_low{job="holdfast", instance="n2"}', values: '0 1x20' }
      - { series: 'holdfast_disk_low{job="holdfast", instance="n3"}', values: '0x20' }
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastDiskHangs
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast, instance: n2 }
            exp_annotations: { summary: 'the disk of n2 is stalled: a log write has not completed' }
      - eval_time: 1m
        alertname: HoldfastDiskLow
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast, instance: n2 }
            exp_annotations: { summary: 'n2 is low on disk space' }
  - name: connections approach the limit, but a node without a limit fires no alert
    interval: 15s
    input_series:
      - { series: 'holdfast_connections{job="holdfast", instance="n1"}', values: '650x20' }
      - { series: 'holdfast_connections_max{job="holdfast", instance="n1"}', values: '704x20' }
      - { series: 'holdfast_connections{job="holdfast", instance="n2"}', values: '650x20' }
      - {
          series: 'holdfast_connections_max{job="holdfast", instance="n2"}',
          values: '+Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf',
        }
    alert_rule_test:
      - eval_time: 3m
        alertname: HoldfastConnectionsNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1 }
            exp_annotations:
              summary: 'n1 has 650 client connections and is near its maximum: look for a leak, or raise its open file limit and memory'
  - name: the leader changes every two minutes, while others see only a restart
    interval: 15s
    input_series:
      - {
          series: 'holdfast_leader_changes_total{job="holdfast", instance="n1"}',
          values: '0x7 1x7 2x7 3x7 4x7 5x7 6x7 7x7',
        }
      - { series: 'holdfast_leader_changes_total{job="holdfast", instance="n2"}', values: '0x60' }
      - { series: 'holdfast_voters{job="holdfast", instance="n1"}', values: '3x60' }
    alert_rule_test:
      - { eval_time: 5m, alertname: HoldfastLeaderChanges, exp_alerts: [] }
      - eval_time: 14m
        alertname: HoldfastLeaderChanges
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations:
              summary: 'the leader changes frequently: check the disks and the network of the nodes'
  - name: a rolling update of three nodes changes the leader three times, and resets the counters
    interval: 30s
    input_series:
      - { series: 'holdfast_leader_changes_total{job="holdfast", instance="n1"}', values: '0x40 1 1 2 2 3x20' }
      - { series: 'holdfast_leader_changes_total{job="holdfast", instance="n2"}', values: '7x40 8 0 1 1 2x20' }
      - { series: 'holdfast_voters{job="holdfast", instance="n1"}', values: '3x70' }
    alert_rule_test:
      - { eval_time: 25m15s, alertname: HoldfastLeaderChanges, exp_alerts: [] }
  - name: a rolling update of five nodes changes the leader five times; a sixth change is too many
    interval: 30s
    input_series:
      - { series: 'holdfast_leader_changes_total{job="holdfast", instance="n1"}', values: '0x40 1 2 3 4 5x10 6x10' }
      - { series: 'holdfast_voters{job="holdfast", instance="n1"}', values: '5x70' }
    alert_rule_test:
      - { eval_time: 25m15s, alertname: HoldfastLeaderChanges, exp_alerts: [] }
      - eval_time: 30m
        alertname: HoldfastLeaderChanges
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations:
              summary: 'the leader changes frequently: check the disks and the network of the nodes'
  - name: a member that waits for a snapshot is not ready, and far behind
    interval: 15s
    input_series:
      - { series: 'holdfast_ready{job="holdfast", instance="n3"}', values: '0x40' }
      - { series: 'holdfast_ready{job="holdfast", instance="n1"}', values: '1x40' }
      - { series: 'holdfast_peer_behind_entries{job="holdfast", instance="n1", peer="n3"}', values: '20000x40' }
      - { series: 'holdfast_peer_behind_entries{job="holdfast", instance="n1", peer="n2"}', values: '3x40' }
    alert_rule_test:
      - { eval_time: 4m, alertname: HoldfastNotReady, exp_alerts: [] }
      - eval_time: 6m
        alertname: HoldfastNotReady
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n3 }
            exp_annotations: { summary: 'n3 is not ready: it may be catching up or waiting for a snapshot' }
      - eval_time: 6m
        alertname: HoldfastMemberBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1, peer: n3 }
            exp_annotations: { summary: 'n3 is 20000 log entries behind the leader: check its disk and network' }
  - name: one node is slow for a minute, and another stays slow
    interval: 15s
    input_series:
      - { series: 'holdfast_slow{job="holdfast", instance="n1", cause="disk"}', values: '0x8 1x4' }
      - { series: 'holdfast_slow{job="holdfast", instance="n2", cause="cpu"}', values: '1x13' }
    alert_rule_test:
      - eval_time: 3m
        alertname: HoldfastNodeSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n2, cause: cpu }
            exp_annotations: { summary: 'n2 is slower than the other members (cause: cpu)' }
  - name: commits take half a second, and then two states differ
    interval: 15s
    input_series:
      - { series: 'holdfast_commit_seconds_bucket{job="holdfast", instance="n1", le="0.25"}', values: '0x60' }
      - { series: 'holdfast_commit_seconds_bucket{job="holdfast", instance="n1", le="0.5"}', values: '0+30x60' }
      - { series: 'holdfast_commit_seconds_bucket{job="holdfast", instance="n1", le="+Inf"}', values: '0+30x60' }
      - { series: 'holdfast_digest_differences_total{job="holdfast", instance="n1"}', values: '0x30 1x30' }
      - { series: 'holdfast_digest_differences_total{job="holdfast", instance="n2"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 12m
        alertname: HoldfastCommitsSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, instance: n1 }
            exp_annotations:
              summary: 'p90 commit latency is 475ms: check the disks and the network of the nodes'
      - eval_time: 12m
        alertname: HoldfastStatesDiffer
        exp_alerts:
          - exp_labels: { severity: critical, job: holdfast, instance: n1 }
            exp_annotations:
              { summary: 'the states of the nodes have diverged: keep their data directories and report this bug' }
  - name: a tenant nears a quota on two nodes, and another only has a short burst
    interval: 15s
    input_series:
      - {
          series: 'holdfast_identity_usage{job="holdfast", instance="n1", identity="ann", resource="jobs"}',
          values: '7000x4 8100x20',
        }
      - {
          series: 'holdfast_identity_quota{job="holdfast", instance="n1", identity="ann", resource="jobs"}',
          values: '9000x25',
        }
      - {
          series: 'holdfast_identity_usage{job="holdfast", instance="n2", identity="ann", resource="jobs"}',
          values: '7000x4 8000x20',
        }
      - {
          series: 'holdfast_identity_quota{job="holdfast", instance="n2", identity="ann", resource="jobs"}',
          values: '9000x25',
        }
      - {
          series: 'holdfast_identity_usage{job="holdfast", instance="n1", identity="bob", resource="calls"}',
          values: '1x8 9000x2 1x9',
        }
      - {
          series: 'holdfast_identity_quota{job="holdfast", instance="n1", identity="bob", resource="calls"}',
          values: '9000x25',
        }
    alert_rule_test:
      - { eval_time: 2m, alertname: HoldfastTenantNearQuota, exp_alerts: [] }
      - eval_time: 165s
        alertname: HoldfastTenantNearQuota
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, identity: ann, resource: jobs }
            exp_annotations: { summary: 'ann uses 90% of its quota for jobs' }
  - name: two jobs are overdue, of which Prometheus may read one, and a node with a wrong clock suspects a third
    interval: 1m
    input_series:
      - { series: 'holdfast_job_overdue{job="holdfast", instance="n1", lock="backup"}', values: '0 1x10' }
      - { series: 'holdfast_job_overdue{job="holdfast", instance="n2", lock="backup"}', values: '0 1x10' }
      - { series: 'holdfast_job_overdue{job="holdfast", instance="n1", lock="report"}', values: '1x11' }
      - { series: 'holdfast_job_overdue{job="holdfast", instance="n2", lock="report"}', values: '0x11' }
      - { series: 'holdfast_jobs_overdue_unlisted{job="holdfast", instance="n1"}', values: '0 1x10' }
    alert_rule_test:
      - { eval_time: 5m, alertname: HoldfastJobOverdue, exp_alerts: [] }
      - eval_time: 7m
        alertname: HoldfastJobOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, lock: backup }
            exp_annotations: { summary: 'backup is overdue: its schedulers are down, or an earlier run hangs' }
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations: { summary: 'a job is overdue: its schedulers are down, or an earlier run hangs' }
  - name: two jobs stay failed, of which Prometheus may read one, a third recovers, and the history evicts a migration
    interval: 1m
    input_series:
      - { series: 'holdfast_job_failing{job="holdfast", instance="n1", lock="backup"}', values: '0 1x10' }
      - { series: 'holdfast_job_failing{job="holdfast", instance="n2", lock="backup"}', values: '0 1x10' }
      - { series: 'holdfast_job_failing{job="holdfast", instance="n1", lock="report"}', values: '0 1x3 0x6' }
      - { series: 'holdfast_jobs_failing_unlisted{job="holdfast", instance="n1"}', values: '0 1x10' }
      - { series: 'holdfast_runs_evicted_prematurely_total{job="holdfast", instance="n1"}', values: '0x5 1x5' }
    alert_rule_test:
      - { eval_time: 5m, alertname: HoldfastJobFailed, exp_alerts: [] }
      - { eval_time: 5m, alertname: HoldfastRunHistoryFull, exp_alerts: [] }
      - eval_time: 7m
        alertname: HoldfastJobFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, lock: backup }
            exp_annotations: { summary: 'the latest run of backup has failed and is not being retried' }
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations: { summary: 'the latest run of a job has failed and is not being retried' }
      - eval_time: 7m
        alertname: HoldfastRunHistoryFull
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations: { summary: 'the history of job runs is full, and has evicted runs that may execute again' }

  - name: a group without workers raises an alert, also if it is unreadable, but not during a short deployment or a pause
    interval: 1m
    input_series:
      - { series: 'holdfast_group_workers{job="holdfast", instance="n1", group="idle"}', values: '3 0x11' }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="idle"}', values: '9x12' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="idle"}', values: '0x12' }
      - { series: 'holdfast_group_workers{job="holdfast", instance="n1", group="new"}', values: '3 3 3 0 0 0 3x6' }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="new"}', values: '9x12' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="new"}', values: '0x12' }
      - { series: 'holdfast_group_workers{job="holdfast", instance="n1", group="paused"}', values: '0x12' }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="paused"}', values: '9x12' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="paused"}', values: '9x12' }
      - { series: 'holdfast_groups_without_workers_unlisted{job="holdfast", instance="n1"}', values: '0 1x11' }
    alert_rule_test:
      - eval_time: 5m
        alertname: HoldfastGroupHasNoWorkers
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, group: idle }
            exp_annotations: { summary: 'idle has lost all its workers' }
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations: { summary: 'a group has lost all its workers' }
      - { eval_time: 12m, alertname: HoldfastPartitionsNotRunning, exp_alerts: [] }

  - name: workers that keep crashing raise an alert, and the alert for a single outage ends with it
    interval: 1m
    input_series:
      - {
          series: 'holdfast_group_workers{job="holdfast", instance="n1", group="loop"}',
          values: '1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1',
        }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="loop"}', values: '9x15' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="loop"}', values: '0x15' }
      - { series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="loop"}', values: '0x15' }
      # This worker runs for a third of the time, blocks its partitions for a third, and is gone for a third.
      - {
          series: 'holdfast_group_workers{job="holdfast", instance="n1", group="quick"}',
          values: '1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1',
        }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="quick"}', values: '9x15' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="quick"}', values: '0x15' }
      - {
          series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="quick"}',
          values: '0 9 0 0 9 0 0 9 0 0 9 0 0 9 0 0',
        }
      - { series: 'holdfast_group_workers{job="holdfast", instance="n1", group="back"}', values: '1 0x12 1 1' }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="back"}', values: '9x15' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="back"}', values: '0x15' }
      - { series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="back"}', values: '0x15' }
      - {
          series: 'holdfast_group_workers{job="holdfast", instance="n1", group="deployed"}',
          values: '1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1',
        }
      - { series: 'holdfast_group_partitions{job="holdfast", instance="n1", group="deployed"}', values: '9x15' }
      - { series: 'holdfast_group_partitions_paused{job="holdfast", instance="n1", group="deployed"}', values: '0x15' }
      - {
          series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="deployed"}',
          values: '0x15',
        }
      - {
          series: 'holdfast_groups_without_workers_unlisted{job="holdfast", instance="n1"}',
          values: '0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0',
        }
      - { series: 'holdfast_groups_unlisted{job="holdfast", instance="n1"}', values: '0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0' }
    alert_rule_test:
      - eval_time: 15m
        alertname: HoldfastGroupHasNoWorkers
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, group: loop }
            exp_annotations: { summary: 'loop has lost all its workers' }
          - exp_labels: { severity: warning, job: holdfast, group: quick }
            exp_annotations: { summary: 'quick has lost all its workers' }
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations: { summary: 'a group has lost all its workers' }

  - name: partitions that stay idle or keep failing raise an alert, also in an unreadable group, and a rebalancing does not
    interval: 1m
    input_series:
      - { series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="idle"}', values: '2x12' }
      - {
          series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="failing"}',
          values: '1 1 1 0 1 1 1 0 1 1 1 0 1',
        }
      - {
          series: 'holdfast_group_partitions_not_running{job="holdfast", instance="n1", group="moving"}',
          values: '0x5 9 9 0x5',
        }
      - { series: 'holdfast_groups_unlisted{job="holdfast", instance="n1"}', values: '1 1 1 0 1 1 1 0 1 1 1 0 1' }
    alert_rule_test:
      - { eval_time: 4m, alertname: HoldfastPartitionsNotRunning, exp_alerts: [] }
      - eval_time: 12m
        alertname: HoldfastPartitionsNotRunning
        exp_alerts:
          - exp_labels: { severity: warning, job: holdfast, group: idle }
            exp_annotations: { summary: 'partitions of idle are not running' }
          - exp_labels: { severity: warning, job: holdfast, group: failing }
            exp_annotations: { summary: 'partitions of failing are not running' }
          - exp_labels: { severity: warning, job: holdfast }
            exp_annotations: { summary: 'partitions of a group are not running' }
