# Prometheus alert rules. Scrape every node, with one job per cluster. Job names must start with "distrikv".
groups:
  - name: distrikv
    rules:
      - alert: DistrikvNodeDown
        expr: up{job=~"distrikv.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."

      # The nodes that are down count too, or a shard that lost all its copies would vanish from this rule.
      - alert: DistrikvNoPrimary
        expr: |
          group by (job, shard) (
            distrikv_copy_leased or (last_over_time(distrikv_copy_leased[1d]) and on (job, instance) up == 0)
          ) unless on (job, shard) distrikv_copy_leased == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no serving primary. Run distrikv status."

      - alert: DistrikvNoReplicaInSync
        expr: max by (job, shard) (distrikv_replicas_in_sync and distrikv_replicas > 0) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no replica in sync and cannot fail over."

      - alert: DistrikvTooFewCopies
        expr: max by (job, shard) (distrikv_below_min_in_sync) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} refuses writes: fewer than min_in_sync copies are in sync. Run distrikv status."

      - alert: DistrikvCannotHeal
        expr: max by (job, shard) (distrikv_healing_blocked) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} lacks a copy and cannot heal. Run distrikv heal."

      - alert: DistrikvNodeSick
        expr: max by (job, suspect) (distrikv_node_sick) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.suspect }} has a bad disk or link. Run distrikv status."

      - alert: DistrikvNoKeeperMajority
        expr: distrikv_keepers_reached * 2 <= distrikv_keepers
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no majority of the keepers, which failover needs."

      - alert: DistrikvKeeperUnreachable
        expr: min by (job) (distrikv_keepers_reached < distrikv_keepers)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A keeper is unreachable. Run distrikv status."

      - alert: DistrikvNodeNotReady
        expr: distrikv_ready == 0 or max without (shard) (distrikv_copy_read_only) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A copy on {{ $labels.instance }} is full or not ready. Run distrikv status."

      - alert: DistrikvKeysStayLocked
        expr: sum by (job, home) (distrikv_locked_keys) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Transactions keep {{ $value }} keys locked until shard {{ $labels.home }} answers. Run distrikv status."

      - alert: DistrikvLeasesNearLimit
        expr: max by (job, shard) (distrikv_lease_bytes / (distrikv_lease_limit_bytes > 0)) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leases of shard {{ $labels.shard }} use over 80% of their memory. Run distrikv lease list."

      # Most samples must be slow, so one long stall does not fire these two.
      - alert: DistrikvSlowDisk
        expr: histogram_quantile(0.5, sum by (job, instance, le) (rate(distrikv_log_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Most syncs on {{ $labels.instance }} take over 100 ms, which delays writes. Check its disk."

      - alert: DistrikvSlowReplica
        expr: histogram_quantile(0.5, sum by (job, replica, le) (rate(distrikv_replica_wait_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes wait over 250 ms for the replicas on node {{ $labels.replica }}. Run distrikv status."

      - alert: DistrikvDiskAlmostFull
        expr: distrikv_disk_free_bytes / distrikv_disk_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free. Run distrikv usage."

      # An evicting quota at its size is normal, so only the bytes that it cannot evict count.
      - alert: DistrikvQuotaAlmostFull
        expr: max by (job, prefix) ((distrikv_quota_used_bytes - distrikv_quota_evictable_bytes) / distrikv_quota_limit_bytes) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The quota on '{{ $labels.prefix }}' is {{ $value | humanizePercentage }} full. Run distrikv status."

      - alert: DistrikvQuotaRefusesWrites
        expr: sum by (job, prefix) (increase(distrikv_quota_refused_writes_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The quota on '{{ $labels.prefix }}' refuses writes. Run distrikv quota list."

      # An automatic repair normally ends the damage sooner.
      - alert: DistrikvCopyDamaged
        expr: distrikv_copy_damaged == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} is damaged on {{ $labels.instance }} and has not been repaired. Run distrikv status."

      - alert: DistrikvCopyRepaired
        expr: distrikv_recent_repairs > 0 unless on (job, instance) distrikv_disk_failing == 1
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} rebuilt a damaged replica in the last week. Check its disk."

      - alert: DistrikvDiskFailing
        expr: distrikv_disk_failing == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} damages data repeatedly. Replace it."

      # Without a complete scrub, the time counts from the node's start.
      - alert: DistrikvScrubOverdue
        expr: |
          time() - (
            distrikv_last_scrub_timestamp_seconds > 0
            or distrikv_last_scrub_timestamp_seconds + on (job, instance) group_left process_start_time_seconds
          ) > on (job, instance) group_left 2 * (distrikv_scrub_interval_seconds > 0) + 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The scrub of shard {{ $labels.shard }} on {{ $labels.instance }} is overdue."

      # Older releases report only the expiry.
      - alert: DistrikvCertificateExpires
        expr: |
          (distrikv_certificate_renewal_timestamp_seconds or distrikv_certificate_expiry_timestamp_seconds - 30 * 86400) < time()
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} or its CA expires soon."

      # Every node reports every user. It goes on after the expiry, until the user is rotated or removed.
      - alert: DistrikvTokenExpires
        expr: max by (job, user) (distrikv_token_expiry_timestamp_seconds) - 14 * 86400 < time()
        labels: {severity: warning}
        annotations:
          summary: "The token of user {{ $labels.user }} expires within 14 days, or has expired. Run distrikv user list."

      # The lowest age that any copy reports. Nodes before 0.5.0 forget it when they restart, so the last week's samples count too.
      - alert: DistrikvBackupIsOld
        expr: |
          time() - max by (job, shard) (max_over_time((time() - distrikv_backup_age_seconds)[7d:5m])) > 26 * 3600
          and on (job, shard) distrikv_copy_epoch
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of shard {{ $labels.shard }} is more than 26 hours old."

      - alert: DistrikvOpenPorts
        expr: distrikv_open_ports > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} serves callers without credentials."
