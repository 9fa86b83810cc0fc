# For `promtool test rules`. Samples are a minute apart. "stale" is how Prometheus ends the series of a node that is down.
rule_files: [../../scripts/prometheus/alerts.yml]
evaluation_interval: 1m

tests:
  - name: a shard is without a primary, even if all its nodes are down, but not once it is removed or has failed over
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1x2 0x20}
      - {series: 'up{job="distrikv", instance="b"}', values: 1x22}
      - {series: 'up{job="other", instance="c"}', values: 0x22}
      - {series: 'distrikv_topology_version{job="distrikv", instance="b"}', values: 7x22}
      - {series: 'distrikv_shard_info{job="distrikv", instance="b", shard="failed-over"}', values: 1x22}
      - {series: 'distrikv_shard_info{job="distrikv", instance="b", shard="stuck"}', values: 1x22}
      - {series: 'distrikv_shard_info{job="distrikv", instance="b", shard="lost"}', values: 1x22}
      - {series: 'distrikv_shard_info{job="distrikv", instance="b", shard="removed"}', values: 1x2 stale}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="a", shard="failed-over"}', values: 1x2 stale}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="b", shard="failed-over"}', values: 0x3 1x20}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="a", shard="stuck"}', values: 1x2 stale}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="b", shard="stuck"}', values: 0x22}
      - {series: 'distrikv_copy_leased{job="distrikv-2", instance="d", shard="stuck"}', values: 1x22}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="a", shard="lost"}', values: 1x2 stale}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="b", shard="removed"}', values: 1x2 stale}
    alert_rule_test:
      - {alertname: DistrikvNoPrimary, eval_time: 3m, exp_alerts: []}
      - alertname: DistrikvNoPrimary
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: stuck, severity: critical}
            exp_annotations: {summary: "Shard stuck has no serving primary. Run distrikv status.", runbook: findings.md#distrikvnoprimary}
          - exp_labels: {job: distrikv, shard: lost, severity: critical}
            exp_annotations: {summary: "Shard lost has no serving primary. Run distrikv status.", runbook: findings.md#distrikvnoprimary}
      - {alertname: DistrikvNodeDown, eval_time: 4m, exp_alerts: []}
      - alertname: DistrikvNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: warning}
            exp_annotations: {summary: "a does not answer.", runbook: findings.md#distrikvnodedown}

  - name: the newest topology says which shards need a primary
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1x9}
      - {series: 'up{job="distrikv", instance="cut-off"}', values: 1x9}
      - {series: 'up{job="distrikv", instance="removed"}', values: 1x2 0x6}
      - {series: 'distrikv_topology_version{job="distrikv", instance="a"}', values: 7x2 9x6}
      - {series: 'distrikv_topology_version{job="distrikv", instance="cut-off"}', values: 7x9}
      - {series: 'distrikv_shard_info{job="distrikv", instance="a", shard="never-scraped"}', values: 1x9}
      - {series: 'distrikv_shard_info{job="distrikv", instance="a", shard="removed"}', values: 1x2 stale}
      - {series: 'distrikv_shard_info{job="distrikv", instance="cut-off", shard="removed"}', values: 1x9}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="cut-off", shard="removed"}', values: 0x9}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="removed", shard="removed"}', values: 1x2 stale}
    alert_rule_test:
      - alertname: DistrikvNoPrimary
        eval_time: 9m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: never-scraped, severity: critical}
            exp_annotations: {summary: "Shard never-scraped has no serving primary. Run distrikv status.", runbook: findings.md#distrikvnoprimary}

  - name: a job that has lost all its targets is not healthy
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1x2 stale}
      - {series: 'up{job="distrikv-2", instance="b"}', values: 1x2 stale}
      - {series: 'up{job="distrikv-2", instance="c"}', values: 1x9}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="DistrikvNoNodeScraped", job="distrikv"}', value: 1}

  - name: no replica is in sync, unless the shard has none or the replica only restarts
    interval: 1m
    input_series:
      - {series: 'distrikv_replicas{job="distrikv", instance="a", shard="alone"}', values: 0x10}
      - {series: 'distrikv_replicas_in_sync{job="distrikv", instance="a", shard="alone"}', values: 0x10}
      - {series: 'distrikv_replicas{job="distrikv", instance="a", shard="restarts"}', values: 1x10}
      - {series: 'distrikv_replicas_in_sync{job="distrikv", instance="a", shard="restarts"}', values: 1 1 0 0 1x6}
      - {series: 'distrikv_replicas{job="distrikv", instance="a", shard="one-left"}', values: 2x10}
      - {series: 'distrikv_replicas_in_sync{job="distrikv", instance="a", shard="one-left"}', values: 1x10}
      - {series: 'distrikv_replicas{job="distrikv", instance="a", shard="behind"}', values: 1x10}
      - {series: 'distrikv_replicas_in_sync{job="distrikv", instance="a", shard="behind"}', values: 1 1 0x8}
    alert_rule_test:
      - {alertname: DistrikvNoReplicaInSync, eval_time: 3m, exp_alerts: []}
      - alertname: DistrikvNoReplicaInSync
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: behind, severity: critical}
            exp_annotations: {summary: "Shard behind has no replica in sync and cannot fail over.", runbook: findings.md#distrikvnoreplicainsync}

  - name: min_in_sync is not met, unless a replica only restarts
    interval: 1m
    input_series:
      - {series: 'distrikv_below_min_in_sync{job="distrikv", instance="a", shard="short"}', values: 0 0 1x8}
      - {series: 'distrikv_below_min_in_sync{job="distrikv", instance="b", shard="short"}', values: 0x10}
      - {series: 'distrikv_below_min_in_sync{job="distrikv", instance="a", shard="restarts"}', values: 0 0 0 1 0x6}
    alert_rule_test:
      - alertname: DistrikvTooFewCopies
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: short, severity: critical}
            exp_annotations: {summary: "Shard short refuses writes: fewer than min_in_sync copies are in sync. Run distrikv status.", runbook: findings.md#distrikvtoofewcopies}

  - name: a shard cannot heal and a node is sick, unless that passes
    interval: 1m
    input_series:
      - {series: 'distrikv_healing_blocked{job="distrikv", instance="a", shard="stuck"}', values: 1x20}
      - {series: 'distrikv_healing_blocked{job="distrikv", instance="a", shard="reboots"}', values: 0x9 1x10}
      - {series: 'distrikv_node_sick{job="distrikv", instance="a", suspect="c"}', values: 1x20}
      - {series: 'distrikv_node_sick{job="distrikv", instance="b", suspect="c"}', values: 1x20}
      - {series: 'distrikv_node_sick{job="distrikv", instance="a", suspect="b"}', values: 1 1 stale}
    alert_rule_test:
      - alertname: DistrikvCannotHeal
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: stuck, severity: warning}
            exp_annotations: {summary: "Shard stuck lacks a copy and cannot heal. Run distrikv heal.", runbook: findings.md#distrikvcannotheal}
      - alertname: DistrikvNodeSick
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: distrikv, suspect: c, severity: warning}
            exp_annotations: {summary: "Node c has a bad disk or link. Run distrikv status.", runbook: findings.md#distrikvnodesick}

  - name: keys stay locked, unless their home only fails over
    interval: 1m
    input_series:
      - {series: 'distrikv_locked_keys{job="distrikv", instance="a", shard="one", home="down"}', values: 2x10}
      - {series: 'distrikv_locked_keys{job="distrikv", instance="b", shard="two", home="down"}', values: 3x10}
      - {series: 'distrikv_locked_keys{job="distrikv", instance="a", shard="one", home="fails-over"}', values: _ _ 1 stale}
    alert_rule_test:
      - alertname: DistrikvKeysStayLocked
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: distrikv, home: down, severity: critical}
            exp_annotations: {summary: "Transactions keep 5 keys locked until shard down answers. Run distrikv status.", runbook: findings.md#distrikvkeysstaylocked}

  - name: one keeper fails, then the majority
    interval: 1m
    input_series:
      - {series: 'distrikv_keepers{job="distrikv", instance="a"}', values: 3x20}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="a"}', values: 3x5 2x5 1x8}
    alert_rule_test:
      - {alertname: DistrikvKeeperUnreachable, eval_time: 5m, exp_alerts: []}
      - alertname: DistrikvKeeperUnreachable
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: warning}
            exp_annotations: {summary: "A keeper is unreachable. Run distrikv status.", runbook: findings.md#distrikvkeeperunreachable}
      - {alertname: DistrikvNoKeeperMajority, eval_time: 11m, exp_alerts: []}
      - alertname: DistrikvNoKeeperMajority
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: critical}
            exp_annotations: {summary: "a reaches no majority of the keepers, which failover needs.", runbook: findings.md#distrikvnokeepermajority}

  - name: node a is unwell and node b is well
    interval: 1m
    input_series:
      - {series: 'distrikv_disk_bytes{job="distrikv", instance="a"}', values: 100x60}
      - {series: 'distrikv_disk_free_bytes{job="distrikv", instance="a"}', values: 9x60}
      - {series: 'distrikv_disk_bytes{job="distrikv", instance="b"}', values: 100x60}
      - {series: 'distrikv_disk_free_bytes{job="distrikv", instance="b"}', values: 10x60}
      - {series: 'distrikv_ready{job="distrikv", instance="a"}', values: 0x60}
      - {series: 'distrikv_ready{job="distrikv", instance="b"}', values: 0x10 1x50}
      - {series: 'distrikv_open_ports{job="distrikv", instance="a"}', values: 5x60}
      - {series: 'distrikv_open_ports{job="distrikv", instance="b"}', values: 0x60}
      - {series: 'distrikv_certificate_expiry_timestamp_seconds{job="distrikv", instance="a"}', values: 2592600x60}
      - {series: 'distrikv_certificate_renewal_timestamp_seconds{job="distrikv", instance="a"}', values: 600x60}
      - {series: 'distrikv_certificate_expiry_timestamp_seconds{job="distrikv", instance="b"}', values: 1000000x60}
      - {series: 'distrikv_certificate_renewal_timestamp_seconds{job="distrikv", instance="b"}', values: 700000x60}
    alert_rule_test:
      - alertname: DistrikvDiskAlmostFull
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: warning}
            exp_annotations: {summary: "The disk of a has 9% free. Run distrikv usage.", runbook: findings.md#distrikvdiskalmostfull}
      - alertname: DistrikvNodeNotReady
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: warning}
            exp_annotations: {summary: "A copy on a is full or not ready. Run distrikv status.", runbook: findings.md#distrikvnodenotready}
      - alertname: DistrikvOpenPorts
        eval_time: 60m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: info}
            exp_annotations: {summary: "a serves callers without credentials.", runbook: findings.md#distrikvopenports}
      - {alertname: DistrikvCertificateExpires, eval_time: 10m, exp_alerts: []}
      - alertname: DistrikvCertificateExpires
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: warning}
            exp_annotations: {summary: "The certificate of a or its CA expires soon.", runbook: findings.md#distrikvcertificateexpires}

  - name: dropped log lines are reported for a quarter of an hour
    interval: 1m
    input_series:
      - {series: 'distrikv_dropped_log_lines_total{job="distrikv", instance="a"}', values: 0x4 7x20}
      - {series: 'distrikv_dropped_log_lines_total{job="distrikv", instance="restarted"}', values: 7x4 0x20}
    alert_rule_test:
      - {alertname: DistrikvLogLinesDropped, eval_time: 4m, exp_alerts: []}
      - alertname: DistrikvLogLinesDropped
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: warning}
            exp_annotations: {summary: "a drops log lines. Check the reader of its standard error.", runbook: findings.md#distrikvloglinesdropped}
      - {alertname: DistrikvLogLinesDropped, eval_time: 21m, exp_alerts: []}

  - name: a token is reported once, from 14 days before it expires until it is replaced
    interval: 1m
    input_series:
      - {series: 'distrikv_token_expiry_timestamp_seconds{job="distrikv", instance="a", user="shop"}', values: 1210200x20 9000000x10}
      - {series: 'distrikv_token_expiry_timestamp_seconds{job="distrikv", instance="b", user="shop"}', values: 1210200x20 9000000x10}
    alert_rule_test:
      - {alertname: DistrikvTokenExpires, eval_time: 10m, exp_alerts: []}
      - alertname: DistrikvTokenExpires
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: distrikv, user: shop, severity: warning}
            exp_annotations: {summary: "The token of user shop expires within 14 days, or has expired. Run distrikv user list.", runbook: findings.md#distrikvtokenexpires}
      - {alertname: DistrikvTokenExpires, eval_time: 25m, exp_alerts: []}

  - name: the newest backup of a shard counts, also after its nodes have restarted
    interval: 1m
    input_series:
      - {series: 'distrikv_copy_epoch{job="distrikv", instance="a", shard="fresh"}', values: 1x60}
      - {series: 'distrikv_backup_age_seconds{job="distrikv", instance="a", shard="fresh"}', values: 200000+60x60}
      - {series: 'distrikv_backup_age_seconds{job="distrikv", instance="b", shard="fresh"}', values: 0+60x60}
      - {series: 'distrikv_copy_epoch{job="distrikv", instance="a", shard="old"}', values: 1x60}
      - {series: 'distrikv_backup_age_seconds{job="distrikv", instance="a", shard="old"}', values: 93000+60x60}
      - {series: 'distrikv_copy_epoch{job="distrikv", instance="a", shard="restarted"}', values: 1x60}
      - {series: 'distrikv_backup_age_seconds{job="distrikv", instance="a", shard="restarted"}', values: 93000+60x5 stale}
      - {series: 'distrikv_copy_epoch{job="distrikv", instance="a", shard="removed"}', values: 1x5 stale}
      - {series: 'distrikv_backup_age_seconds{job="distrikv", instance="a", shard="removed"}', values: 93000+60x5 stale}
      - {series: 'distrikv_copy_epoch{job="distrikv", instance="a", shard="never-backed-up"}', values: 1x60}
    alert_rule_test:
      - {alertname: DistrikvBackupIsOld, eval_time: 15m, exp_alerts: []}
      - alertname: DistrikvBackupIsOld
        eval_time: 60m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: old, severity: warning}
            exp_annotations: {summary: "The last backup of shard old is more than 26 hours old.", runbook: findings.md#distrikvbackupisold}
          - exp_labels: {job: distrikv, shard: restarted, severity: warning}
            exp_annotations: {summary: "The last backup of shard restarted is more than 26 hours old.", runbook: findings.md#distrikvbackupisold}

  - name: damage that is not repaired soon, a repair, and a failing disk
    interval: 1m
    input_series:
      - {series: 'distrikv_copy_damaged{job="distrikv", instance="a", shard="repaired"}', values: 0 1 1 0x10}
      - {series: 'distrikv_copy_damaged{job="distrikv", instance="b", shard="stuck"}', values: 0 1x12}
      - {series: 'distrikv_recent_repairs{job="distrikv", instance="a"}', values: 0x2 1x10}
      - {series: 'distrikv_disk_failing{job="distrikv", instance="a"}', values: 0x13}
      - {series: 'distrikv_recent_repairs{job="distrikv", instance="b"}', values: 3x13}
      - {series: 'distrikv_disk_failing{job="distrikv", instance="b"}', values: 1x13}
    alert_rule_test:
      - {alertname: DistrikvCopyDamaged, eval_time: 2m, exp_alerts: []}
      - {alertname: DistrikvCopyRepaired, eval_time: 2m, exp_alerts: []}
      - alertname: DistrikvCopyDamaged
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: b, shard: stuck, severity: critical}
            exp_annotations: {summary: "Shard stuck is damaged on b and has not been repaired. Run distrikv status.", runbook: findings.md#distrikvcopydamaged}
      - alertname: DistrikvCopyRepaired
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: info}
            exp_annotations: {summary: "a rebuilt a damaged replica in the last week. Check its disk.", runbook: findings.md#distrikvcopyrepaired}
      - alertname: DistrikvDiskFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: b, severity: critical}
            exp_annotations: {summary: "The disk of b damages data repeatedly. Replace it.", runbook: findings.md#distrikvdiskfailing}

  - name: a scrub is overdue after two intervals and a day, unless scrubs are off or the node has just started
    interval: 1m
    input_series:
      - {series: 'distrikv_scrub_interval_seconds{job="distrikv", instance="a"}', values: 3600x1800}
      - {series: 'process_start_time_seconds{job="distrikv", instance="a"}', values: 60x1800}
      - {series: 'distrikv_last_scrub_timestamp_seconds{job="distrikv", instance="a", shard="fresh"}', values: 60+60x1800}
      - {series: 'distrikv_last_scrub_timestamp_seconds{job="distrikv", instance="a", shard="old"}', values: 600x1800}
      - {series: 'distrikv_last_scrub_timestamp_seconds{job="distrikv", instance="a", shard="never"}', values: 0x1800}
      - {series: 'distrikv_scrub_interval_seconds{job="distrikv", instance="off"}', values: 0x1800}
      - {series: 'process_start_time_seconds{job="distrikv", instance="off"}', values: 60x1800}
      - {series: 'distrikv_last_scrub_timestamp_seconds{job="distrikv", instance="off", shard="old"}', values: 600x1800}
      - {series: 'distrikv_scrub_interval_seconds{job="distrikv", instance="new"}', values: 3600x1800}
      - {series: 'process_start_time_seconds{job="distrikv", instance="new"}', values: 86400x1800}
      - {series: 'distrikv_last_scrub_timestamp_seconds{job="distrikv", instance="new", shard="never"}', values: 0x1800}
    alert_rule_test:
      - {alertname: DistrikvScrubOverdue, eval_time: 26h, exp_alerts: []}
      - alertname: DistrikvScrubOverdue
        eval_time: 28h
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, shard: old, severity: warning}
            exp_annotations: {summary: "The scrub of shard old on a is overdue.", runbook: findings.md#distrikvscruboverdue}
          - exp_labels: {job: distrikv, instance: a, shard: never, severity: warning}
            exp_annotations: {summary: "The scrub of shard never on a is overdue.", runbook: findings.md#distrikvscruboverdue}

  - name: a disk or a replica is slow if most of its samples are, and not for a few stalls
    interval: 1m
    input_series:
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="c", shard="s", le="0.1"}', values: 0x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="c", shard="s", le="0.25"}', values: 0x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="c", shard="s", le="0.5"}', values: 0+100x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="c", shard="s", le="+Inf"}', values: 0+100x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="b", shard="s", le="0.1"}', values: 0+100x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="b", shard="s", le="0.25"}', values: 0+100x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="b", shard="s", le="0.5"}', values: 0+100x30}
      - {series: 'distrikv_log_sync_duration_seconds_bucket{job="distrikv", instance="b", shard="s", le="+Inf"}', values: 0+101x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="c", le="0.1"}', values: 0x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="c", le="0.25"}', values: 0x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="c", le="0.5"}', values: 0+100x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="c", le="+Inf"}', values: 0+100x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="b", le="0.1"}', values: 0+100x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="b", le="0.25"}', values: 0+100x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="b", le="0.5"}', values: 0+100x30}
      - {series: 'distrikv_replica_wait_duration_seconds_bucket{job="distrikv", instance="a", shard="s", replica="b", le="+Inf"}', values: 0+101x30}
    alert_rule_test:
      - {alertname: DistrikvSlowDisk, eval_time: 5m, exp_alerts: []}
      - alertname: DistrikvSlowDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: c, severity: warning}
            exp_annotations: {summary: "Most syncs on c take over 100 ms, which delays writes. Check its disk.", runbook: findings.md#distrikvslowdisk}
      - alertname: DistrikvSlowReplica
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: distrikv, replica: c, severity: warning}
            exp_annotations: {summary: "Writes wait over 250 ms for the replicas on node c. Run distrikv status.", runbook: findings.md#distrikvslowreplica}

  - name: a quota that fills up and refuses writes, and a cache at its size
    interval: 1m
    input_series:
      - {series: 'distrikv_quota_limit_bytes{job="distrikv", instance="a", prefix="app/"}', values: 100x20}
      - {series: 'distrikv_quota_used_bytes{job="distrikv", instance="a", prefix="app/"}', values: 90x4 95x15}
      - {series: 'distrikv_quota_evictable_bytes{job="distrikv", instance="a", prefix="app/"}', values: 0x20}
      - {series: 'distrikv_quota_refused_writes_total{job="distrikv", instance="a", prefix="app/"}', values: 0x11 3x8}
      - {series: 'distrikv_quota_limit_bytes{job="distrikv", instance="a", prefix="cache/"}', values: 100x20}
      - {series: 'distrikv_quota_used_bytes{job="distrikv", instance="a", prefix="cache/"}', values: 101x20}
      - {series: 'distrikv_quota_evictable_bytes{job="distrikv", instance="a", prefix="cache/"}', values: 99x20}
      - {series: 'distrikv_quota_refused_writes_total{job="distrikv", instance="a", prefix="cache/"}', values: 0x20}
    alert_rule_test:
      - {alertname: DistrikvQuotaAlmostFull, eval_time: 9m, exp_alerts: []}
      - alertname: DistrikvQuotaAlmostFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv, prefix: app/, severity: warning}
            exp_annotations: {summary: "The quota on 'app/' is 95% full. Run distrikv status.", runbook: findings.md#distrikvquotaalmostfull}
      - alertname: DistrikvQuotaRefusesWrites
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: distrikv, prefix: app/, severity: warning}
            exp_annotations: {summary: "The quota on 'app/' refuses writes. Run distrikv quota list.", runbook: findings.md#distrikvquotarefuseswrites}
      - {alertname: DistrikvQuotaRefusesWrites, eval_time: 19m, exp_alerts: []}

  - name: leases near their limit, by the copies that know it
    interval: 1m
    input_series:
      - {series: 'distrikv_lease_bytes{job="distrikv", instance="a", shard="leaky"}', values: 0+10x10}
      - {series: 'distrikv_lease_limit_bytes{job="distrikv", instance="a", shard="leaky"}', values: 100x10}
      - {series: 'distrikv_lease_bytes{job="distrikv", instance="a", shard="replica"}', values: 10x10}
      - {series: 'distrikv_lease_limit_bytes{job="distrikv", instance="a", shard="replica"}', values: 0x10}
    alert_rule_test:
      - {alertname: DistrikvLeasesNearLimit, eval_time: 8m, exp_alerts: []}
      - alertname: DistrikvLeasesNearLimit
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv, shard: leaky, severity: warning}
            exp_annotations: {summary: "The leases of shard leaky use over 80% of their memory. Run distrikv lease list.", runbook: findings.md#distrikvleasesnearlimit}

  - name: a wrong token is one alert
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1x2 0x20}
      - {series: 'up{job="distrikv", instance="b"}', values: 1x2 0x20}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="a", shard="s1"}', values: 1x2 stale}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="b", shard="s2"}', values: 1x2 stale}
      - {series: 'distrikv_topology_version{job="distrikv", instance="a"}', values: 7x2 stale}
      - {series: 'distrikv_shard_info{job="distrikv", instance="a", shard="s1"}', values: 1x2 stale}
    alert_rule_test:
      - alertname: DistrikvNoNodeScraped
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: critical}
            exp_annotations: {summary: "No node can be scraped: all are down, or Prometheus's token or CA is wrong. Run distrikv status.", runbook: findings.md#distrikvnonodescraped}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DistrikvNoNodeScraped"}', value: 1}

  - name: an expired certificate is one alert, although it ends the scrapes
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1x5 0x20}
      - {series: 'up{job="distrikv", instance="b"}', values: 1x5 0x20}
      - {series: 'distrikv_certificate_expiry_timestamp_seconds{job="distrikv", instance="a"}', values: 290x5 stale}
      - {series: 'distrikv_certificate_renewal_timestamp_seconds{job="distrikv", instance="a"}', values: 1x5 stale}
      - {series: 'distrikv_certificate_expiry_timestamp_seconds{job="distrikv", instance="b"}', values: 290x5 stale}
      - {series: 'distrikv_certificate_renewal_timestamp_seconds{job="distrikv", instance="b"}', values: 1x5 stale}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="a", shard="s"}', values: 1x5 stale}
    alert_rule_test:
      - {alertname: DistrikvCertificateExpires, eval_time: 5m, exp_alerts: []}
      - alertname: DistrikvCertificateExpired
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: critical}
            exp_annotations: {summary: "HTTPS fails on 2 of the nodes, because their certificate or its CA has expired. Run distrikv status.", runbook: findings.md#distrikvcertificateexpired}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DistrikvCertificateExpired"}', value: 1}

  - name: full disks are one alert
    interval: 1m
    input_series:
      - {series: 'distrikv_disk_bytes{job="distrikv", instance="a"}', values: 100x30}
      - {series: 'distrikv_disk_free_bytes{job="distrikv", instance="a"}', values: 8x9 1x20}
      - {series: 'distrikv_copy_read_only{job="distrikv", instance="a", shard="sa"}', values: 0x9 1x20}
      - {series: 'distrikv_condition{job="distrikv", instance="a", code="disk_full"}', values: 0x9 1x20}
      - {series: 'distrikv_disk_bytes{job="distrikv", instance="b"}', values: 100x30}
      - {series: 'distrikv_disk_free_bytes{job="distrikv", instance="b"}', values: 8x9 1x20}
      - {series: 'distrikv_copy_read_only{job="distrikv", instance="b", shard="sb"}', values: 0x9 1x20}
      - {series: 'distrikv_condition{job="distrikv", instance="b", code="disk_full"}', values: 0x9 1x20}
    alert_rule_test:
      - alertname: DistrikvDiskFull
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: critical}
            exp_annotations: {summary: "2 of the shards refuse writes, because a disk is full. Run distrikv status.", runbook: findings.md#distrikvdiskfull}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="DistrikvDiskFull"}', value: 1}

  - name: a dead keeper is one alert
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1x20}
      - {series: 'up{job="distrikv", instance="c"}', values: 0x20}
      - {series: 'distrikv_keepers{job="distrikv", instance="a"}', values: 3x20}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="a"}', values: 2x20}
    alert_rule_test:
      - {alertname: DistrikvKeeperUnreachable, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DistrikvNodeDown"}', value: 1}

  - name: lost keepers are one alert
    interval: 1m
    input_series:
      - {series: 'distrikv_condition{job="distrikv", instance="a", code="keepers_lost"}', values: 1x20}
      - {series: 'distrikv_keepers{job="distrikv", instance="a"}', values: 3x20}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="a"}', values: 1x20}
      - {series: 'distrikv_ready{job="distrikv", instance="a"}', values: 0x20}
      - {series: 'distrikv_condition{job="distrikv", instance="b", code="keepers_lost"}', values: 1x20}
      - {series: 'distrikv_keepers{job="distrikv", instance="b"}', values: 3x20}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="b"}', values: 1x20}
      - {series: 'distrikv_ready{job="distrikv", instance="b"}', values: 0x20}
    alert_rule_test:
      - alertname: DistrikvKeepersLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: critical}
            exp_annotations: {summary: "Most keepers have started with empty or other data folders. Check their volumes.", runbook: findings.md#distrikvkeeperslost}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DistrikvKeepersLost"}', value: 1}

  - name: a split is one alert, which ends with it
    interval: 1m
    input_series:
      - {series: 'distrikv_condition{job="distrikv", instance="a", code="cluster_split"}', values: 1x10 0x10}
      - {series: 'distrikv_condition{job="distrikv", instance="b", code="cluster_split"}', values: 1x10 0x10}
    alert_rule_test:
      - alertname: DistrikvClusterSplit
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: critical}
            exp_annotations: {summary: "The cluster has formed a second time, and each part lacks the keys of the other. Run distrikv status.", runbook: findings.md#distrikvclustersplit}
      - {alertname: DistrikvClusterSplit, eval_time: 15m, exp_alerts: []}

  - name: a shard whose copies are all damaged is one alert
    interval: 1m
    input_series:
      - {series: 'distrikv_condition{job="distrikv", instance="a", code="no_sound_copy"}', values: 1x20}
      - {series: 'distrikv_copy_damaged{job="distrikv", instance="a", shard="s"}', values: 1x20}
      - {series: 'distrikv_copy_damaged{job="distrikv", instance="b", shard="s"}', values: 1x20}
      - {series: 'distrikv_ready{job="distrikv", instance="b"}', values: 0x20}
    alert_rule_test:
      - alertname: DistrikvNoSoundCopy
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: critical}
            exp_annotations: {summary: "A shard is damaged, and no sound copy can take over. Run distrikv status.", runbook: findings.md#distrikvnosoundcopy}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DistrikvNoSoundCopy"}', value: 1}

  - name: too few copies are one alert
    interval: 1m
    input_series:
      - {series: 'distrikv_below_min_in_sync{job="distrikv", instance="a", shard="s"}', values: 1x20}
      - {series: 'distrikv_replicas{job="distrikv", instance="a", shard="s"}', values: 2x20}
      - {series: 'distrikv_replicas_in_sync{job="distrikv", instance="a", shard="s"}', values: 0x20}
      - {series: 'distrikv_healing_blocked{job="distrikv", instance="a", shard="s"}', values: 1x20}
    alert_rule_test:
      - {alertname: DistrikvNoReplicaInSync, eval_time: 2m, exp_alerts: []}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DistrikvTooFewCopies"}', value: 1}

  - name: a backup has stalled, and writes were set aside
    interval: 1m
    input_series:
      - {series: 'distrikv_condition{job="distrikv", instance="a", code="backup_stalled"}', values: 1x5}
      - {series: 'distrikv_condition{job="distrikv", instance="b", code="backup_stalled"}', values: 1x5}
      - {series: 'distrikv_condition{job="distrikv", instance="a", code="writes_set_aside"}', values: 2x5}
      - {series: 'distrikv_condition{job="distrikv", instance="b", code="writes_set_aside"}', values: 0x5}
    alert_rule_test:
      - alertname: DistrikvBackupStalled
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: warning}
            exp_annotations: {summary: "backup --follow has stopped storing restore points. Check its process.", runbook: findings.md#distrikvbackupstalled}
      - alertname: DistrikvWritesSetAside
        eval_time: 0m
        exp_alerts:
          - exp_labels: {job: distrikv, instance: a, severity: warning}
            exp_annotations: {summary: "a has saved writes that the cluster lacks. Run distrikv status.", runbook: findings.md#distrikvwritessetaside}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="DistrikvBackupStalled"}', value: 1}
          - {labels: '{alertname="DistrikvWritesSetAside"}', value: 1}

  - name: a queue is behind if a ready job waits, and a paused one only after an hour
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="stuck"}', values: 0+60x12 stale}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="b", queue="stuck"}', values: 0+60x70}
      - {series: 'distrikv_queue_paused{job="distrikv", instance="b", queue="stuck"}', values: 0x70}
      - {series: 'distrikv_queue_ready_jobs{job="distrikv", instance="b", queue="stuck"}', values: 5x70}
      - {series: 'distrikv_queue_oldest_age_seconds{job="distrikv", instance="a", queue="long-job"}', values: 0+60x70}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="long-job"}', values: 1x70}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="paused"}', values: 0+60x70}
      - {series: 'distrikv_queue_paused{job="distrikv", instance="a", queue="paused"}', values: 1x70}
      - {series: 'distrikv_queue_ready_jobs{job="distrikv", instance="a", queue="paused"}', values: 5x70}
      - {series: 'distrikv_queue_paused{job="distrikv", instance="a", queue="paused-and-empty"}', values: 1x70}
      - {series: 'distrikv_queue_ready_jobs{job="distrikv", instance="a", queue="paused-and-empty"}', values: 0x70}
    alert_rule_test:
      - {alertname: DistrikvQueueBehind, eval_time: 15m, exp_alerts: []}
      - alertname: DistrikvQueueBehind
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: distrikv, queue: stuck, severity: warning}
            exp_annotations: {summary: "A job of queue 'stuck' has waited for 16m 0s. Run distrikv queue show.", runbook: findings.md#distrikvqueuebehind}
      - {alertname: DistrikvQueueStaysPaused, eval_time: 59m, exp_alerts: []}
      - alertname: DistrikvQueueStaysPaused
        eval_time: 60m
        exp_alerts:
          - exp_labels: {job: distrikv, queue: paused, severity: warning}
            exp_annotations:
              summary: "Queue 'paused' is paused, and its jobs have waited for over an hour. Run distrikv queue resume."
              runbook: findings.md#distrikvqueuestayspaused

  - name: retries are an alert if they persist or grow, but not those of one bad job, a burst or a short outage
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_retrying_jobs{job="distrikv", instance="a", queue="persists"}', values: 5x6 0 5x6 0 5x6 0x20}
      - {series: 'distrikv_queue_retrying_jobs{job="distrikv", instance="a", queue="grows"}', values: 0+1x40}
      - {series: 'distrikv_queue_retrying_jobs{job="distrikv", instance="b", queue="grows"}', values: 0+1x40}
      - {series: 'distrikv_queue_retrying_jobs{job="distrikv", instance="a", queue="bad-job"}', values: 1x40}
      - {series: 'distrikv_queue_retrying_jobs{job="distrikv", instance="a", queue="bursts"}', values: 9 0 2 1 9 0 2 1 9 0 2 1 9 0 2 1 9 0 2 1 9}
      - {series: 'distrikv_queue_retrying_jobs{job="distrikv", instance="a", queue="short-outage"}', values: 500x5 0x35}
    promql_expr_test:
      - expr: count by (queue) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 40m
        exp_samples:
          - {labels: '{queue="persists"}', value: 1}
          - {labels: '{queue="grows"}', value: 1}
    alert_rule_test:
      - {alertname: DistrikvJobsKeepFailing, eval_time: 9m, exp_alerts: []}
      - alertname: DistrikvJobsKeepFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: distrikv, queue: persists, severity: warning}
            exp_annotations:
              summary: "5 jobs of queue 'persists' have failed, and wait for another try. See the workers' logs."
              runbook: findings.md#distrikvjobskeepfailing

  - name: a job is held long after 70 minutes, unless it has only waited in a queue that is behind
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_oldest_age_seconds{job="distrikv", instance="a", queue="hung"}', values: 0+60x80}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="hung"}', values: 0x80}
      - {series: 'distrikv_queue_oldest_age_seconds{job="distrikv", instance="a", queue="slow"}', values: 0+60x50 0+60x30}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="slow"}', values: 0x80}
      - {series: 'distrikv_queue_oldest_age_seconds{job="distrikv", instance="a", queue="catches-up"}', values: 7200x80}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="catches-up"}', values: 7190x65 0x15}
    alert_rule_test:
      - {alertname: DistrikvJobHeldLong, eval_time: 70m, exp_alerts: []}
      - alertname: DistrikvJobHeldLong
        eval_time: 71m
        exp_alerts:
          - exp_labels: {job: distrikv, queue: hung, severity: warning}
            exp_annotations:
              summary: "A job of queue 'hung' is still held, 1h 11m 0s after it became due. Run distrikv queue show."
              runbook: findings.md#distrikvjobheldlong

  - name: a death is new while others are revived and in a new queue, but not after a revival or a gap in the scrapes
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="fewer"}', values: 9x69 2x70}
      - {series: 'distrikv_queue_last_death_timestamp_seconds{job="distrikv", instance="a", queue="fewer"}', values: 10x69 4200x70}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="new"}', values: _x70 3x70}
      - {series: 'distrikv_queue_last_death_timestamp_seconds{job="distrikv", instance="a", queue="new"}', values: _x70 4200x70}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="revived"}', values: 9x69 8x70}
      - {series: 'distrikv_queue_last_death_timestamp_seconds{job="distrikv", instance="a", queue="revived"}', values: 10x69 5x70}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="handled"}', values: 0x64 1x2 0x70}
      - {series: 'distrikv_queue_last_death_timestamp_seconds{job="distrikv", instance="a", queue="handled"}', values: _x65 3900x2 stale}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="gap"}', values: 9x2 stale}
      - {series: 'distrikv_queue_last_death_timestamp_seconds{job="distrikv", instance="a", queue="gap"}', values: 10x2 stale}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="b", queue="gap"}', values: _x70 9x70}
      - {series: 'distrikv_queue_last_death_timestamp_seconds{job="distrikv", instance="b", queue="gap"}', values: _x70 10x70}
    alert_rule_test:
      - alertname: DistrikvNewDeadJobs
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: distrikv, queue: fewer, severity: warning}
            exp_annotations: {summary: "Queue 'fewer' has new dead jobs, and 2 in all. Run distrikv queue show.", runbook: findings.md#distrikvnewdeadjobs}
          - exp_labels: {job: distrikv, queue: new, severity: warning}
            exp_annotations: {summary: "Queue 'new' has new dead jobs, and 3 in all. Run distrikv queue show.", runbook: findings.md#distrikvnewdeadjobs}
      - {alertname: DistrikvNewDeadJobs, eval_time: 131m, exp_alerts: []}

  - name: a scrape that misses the queues during a failover ends no alert, and restarts no timer
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="stuck"}', values: 900x29 stale 900x39}
      - {series: 'distrikv_queue_oldest_age_seconds{job="distrikv", instance="a", queue="hung"}', values: 7200x29 stale 7200x39}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="paused"}', values: 900x29 stale 900x39}
      - {series: 'distrikv_queue_paused{job="distrikv", instance="a", queue="paused"}', values: 1x29 stale 1x39}
      - {series: 'distrikv_queue_ready_jobs{job="distrikv", instance="a", queue="paused"}', values: 5x29 stale 5x39}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="dead"}', values: 1x29 stale 1x39}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"} and ALERTS offset 2m and ALERTS offset 3m)
        eval_time: 33m
        exp_samples:
          - {labels: '{alertname="DistrikvQueueBehind", queue="stuck"}', value: 1}
          - {labels: '{alertname="DistrikvJobHeldLong", queue="hung"}', value: 1}
          - {labels: '{alertname="DistrikvNewDeadJobs", queue="dead"}', value: 1}
      - expr: count by (queue) (ALERTS{alertname="DistrikvQueueStaysPaused", alertstate="firing"})
        eval_time: 61m
        exp_samples: [{labels: '{queue="paused"}', value: 1}]

  - name: a queue is behind also if it is scraped only every four minutes
    interval: 4m
    input_series:
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="stuck"}', values: 900x10}
    promql_expr_test:
      - expr: count(ALERTS{alertname="DistrikvQueueBehind", alertstate="firing"})
        eval_time: 11m
        exp_samples: [{labels: '{}', value: 1}]

  - name: a queue that a complete list lacks is empty, so its alerts end at once
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_list_incomplete{job="distrikv", instance="a"}', values: 0x20}
      - {series: 'distrikv_queue_oldest_ready_age_seconds{job="distrikv", instance="a", queue="drained"}', values: 900x9 stale}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="dropped"}', values: 1x9 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [{labels: '{}', value: 2}]}
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}

  - name: a failover does not bring back the alert for dead jobs that were deleted
    interval: 30s
    input_series:
      - {series: 'distrikv_queue_list_incomplete{job="distrikv", instance="a"}', values: 0x21 1 0x9}
      - {series: 'distrikv_queue_dead_jobs{job="distrikv", instance="a", queue="dropped"}', values: 1x19 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistrikvNewDeadJobs"})', eval_time: 9m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'ALERTS{alertname="DistrikvNewDeadJobs"}', eval_time: 11m, exp_samples: []}

  - name: queues that no node reports are an alert, unless its cause is one
    interval: 1m
    input_series:
      - {series: 'distrikv_queue_list_incomplete{job="distrikv-large", instance="a"}', values: 1x12}
      - {series: 'distrikv_queue_list_incomplete{job="distrikv-well", instance="a"}', values: 1x12}
      - {series: 'distrikv_queue_list_incomplete{job="distrikv-well", instance="b"}', values: 0x12}
      - {series: 'up{job="queues-distrikv-well", instance="b"}', values: 1x12}
      - {series: 'up{job="queues-distrikv-well", instance="c"}', values: 0x12}
      - {series: 'up{job="distrikv", instance="a"}', values: 1x12}
      - {series: 'up{job="queues-distrikv", instance="a"}', values: 0x12}
      - {series: 'up{job="distrikv-down", instance="a"}', values: 0x12}
      - {series: 'up{job="queues-distrikv-down", instance="a"}', values: 0x12}
    alert_rule_test:
      - {alertname: DistrikvNodeDown, eval_time: 10m, exp_alerts: []}
      - alertname: DistrikvQueueListIncomplete
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv-large, severity: warning}
            exp_annotations:
              summary: "Some queues may be missing from the metrics, and would fire no alert. Run distrikv queue list."
              runbook: findings.md#distrikvqueuelistincomplete
      - alertname: DistrikvQueuesNotScraped
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: distrikv, severity: warning}
            exp_annotations:
              summary: "The queues cannot be scraped, so they fire no alert. See the error on Prometheus's page of targets."
              runbook: findings.md#distrikvqueuesnotscraped

  - name: a rolling restart fires nothing
    interval: 1m
    input_series:
      - {series: 'up{job="distrikv", instance="a"}', values: 1 0 0 1 1 1 1 1}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="a", shard="s"}', values: 1 stale _ 1 1 1 1 1}
      - {series: 'distrikv_keepers{job="distrikv", instance="a"}', values: 3 stale _ 3 3 3 3}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="a"}', values: 3 stale _ 2 2 2 2}
      - {series: 'up{job="distrikv", instance="b"}', values: 1 1 1 0 0 1 1 1}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="b", shard="s"}', values: 0 1 1 stale _ 0 0 0}
      - {series: 'distrikv_keepers{job="distrikv", instance="b"}', values: 3 3 3 stale _ 3 3}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="b"}', values: 3 2 2 stale _ 2 2}
      - {series: 'up{job="distrikv", instance="c"}', values: 1 1 1 1 1 0 0 1}
      - {series: 'distrikv_copy_leased{job="distrikv", instance="c", shard="s"}', values: 0 0 0 0 0 stale _ 0}
      - {series: 'distrikv_keepers{job="distrikv", instance="c"}', values: 3 3 3 3 3 stale}
      - {series: 'distrikv_keepers_reached{job="distrikv", instance="c"}', values: 3 2 2 2 2 stale}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 7m, exp_samples: []}
