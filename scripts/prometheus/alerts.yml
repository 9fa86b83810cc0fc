# Prometheus alert rules. Scrape every node, with one job per cluster. Job names must start with "distrikv".
# A second job, with "queues-" before that name, scrapes the job queues: see prometheus.yml.
# Each `runbook` is a section of the manual. A rule that ends with `unless ... ALERTS` is silent while the alert of its cause fires.
groups:
  - name: distrikv
    rules:
      # Prometheus cannot scrape such a node, so its last sample counts.
      - alert: DistrikvCertificateExpired
        expr: count by (job) (last_over_time(distrikv_certificate_expiry_timestamp_seconds[1d]) < time() and on (job, instance) up)
        labels: {severity: critical}
        annotations:
          summary: "HTTPS fails on {{ $value }} of the nodes, because their certificate or its CA has expired. Run distrikv status."
          runbook: findings.md#distrikvcertificateexpired

      # Service discovery may drop the targets of nodes that are down, so a job that has lost all its targets counts for a day.
      - alert: DistrikvNoNodeScraped
        expr: |
          group by (job) (last_over_time(up{job=~"distrikv.*"}[1d])) unless on (job) up == 1
          unless on (job) ALERTS{alertname="DistrikvCertificateExpired", alertstate="firing"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node can be scraped: all are down, or Prometheus's token or CA is wrong. Run distrikv status."
          runbook: findings.md#distrikvnonodescraped

      - alert: DistrikvNodeDown
        expr: |
          up{job=~"distrikv.*"} == 0 and on (job) up == 1
          unless on (job, instance) last_over_time(distrikv_certificate_expiry_timestamp_seconds[1d]) < time()
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          runbook: findings.md#distrikvnodedown

      # The newest topology names the shards, so one that has lost all its copies counts, and a removed one does not.
      - alert: DistrikvNoPrimary
        expr: |
          group by (job, shard) (
            distrikv_shard_info and on (job, instance) topk by (job) (1, distrikv_topology_version and on (job, instance) distrikv_shard_info)
          ) and on (job) up == 1 unless on (job, shard) distrikv_copy_leased == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no serving primary. Run distrikv status."
          runbook: findings.md#distrikvnoprimary

      - alert: DistrikvDiskFull
        expr: sum by (job) (distrikv_condition{code="disk_full"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} of the shards refuse writes, because a disk is full. Run distrikv status."
          runbook: findings.md#distrikvdiskfull

      - alert: DistrikvNoSoundCopy
        expr: sum by (job) (distrikv_condition{code="no_sound_copy"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A shard is damaged, and no sound copy can take over. Run distrikv status."
          runbook: findings.md#distrikvnosoundcopy

      - alert: DistrikvKeepersLost
        expr: sum by (job) (distrikv_condition{code="keepers_lost"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Most keepers have started with empty or other data folders. Check their volumes."
          runbook: findings.md#distrikvkeeperslost

      - alert: DistrikvClusterSplit
        expr: sum by (job) (distrikv_condition{code="cluster_split"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster has formed a second time, and each part lacks the keys of the other. Run distrikv status."
          runbook: findings.md#distrikvclustersplit

      - alert: DistrikvTooFewCopies
        expr: max by (job, shard) (distrikv_below_min_in_sync) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} refuses writes: fewer than min_in_sync copies are in sync. Run distrikv status."
          runbook: findings.md#distrikvtoofewcopies

      - alert: DistrikvNoReplicaInSync
        expr: |
          max by (job, shard) (distrikv_replicas_in_sync and distrikv_replicas > 0) == 0
          unless on (job, shard) ALERTS{alertname="DistrikvTooFewCopies", alertstate="firing"}
          unless on (job) ALERTS{alertname=~"Distrikv(DiskFull|NoSoundCopy)", alertstate="firing"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no replica in sync and cannot fail over."
          runbook: findings.md#distrikvnoreplicainsync

      - alert: DistrikvNoKeeperMajority
        expr: |
          distrikv_keepers_reached * 2 <= distrikv_keepers
          unless on (job) ALERTS{alertname="DistrikvKeepersLost", alertstate="firing"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no majority of the keepers, which failover needs."
          runbook: findings.md#distrikvnokeepermajority

      - alert: DistrikvCannotHeal
        expr: |
          max by (job, shard) (distrikv_healing_blocked) == 1
          unless on (job, shard) ALERTS{alertname=~"Distrikv(TooFewCopies|NoReplicaInSync)", alertstate="firing"}
          unless on (job) ALERTS{alertname=~"Distrikv(NoKeeperMajority|DiskFull)", alertstate="firing"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} lacks a copy and cannot heal. Run distrikv heal."
          runbook: findings.md#distrikvcannotheal

      - alert: DistrikvNodeSick
        expr: max by (job, suspect) (distrikv_node_sick) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.suspect }} has a bad disk or link. Run distrikv status."
          runbook: findings.md#distrikvnodesick

      - alert: DistrikvKeeperUnreachable
        expr: |
          min by (job) (distrikv_keepers_reached < distrikv_keepers)
          unless on (job) up == 0
          unless on (job) ALERTS{alertname=~"Distrikv(NoKeeperMajority|KeepersLost)", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A keeper is unreachable. Run distrikv status."
          runbook: findings.md#distrikvkeeperunreachable

      - alert: DistrikvNodeNotReady
        expr: |
          (distrikv_ready == 0 or max without (shard) (distrikv_copy_read_only) == 1)
          unless on (job) ALERTS{alertname=~"Distrikv(NoPrimary|DiskFull|NoSoundCopy|NoKeeperMajority|KeepersLost)", alertstate="firing"}
          unless on (job, instance) ALERTS{alertname="DistrikvCopyDamaged", alertstate="firing"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A copy on {{ $labels.instance }} is full or not ready. Run distrikv status."
          runbook: findings.md#distrikvnodenotready

      - alert: DistrikvKeysStayLocked
        expr: |
          sum by (job, home) (distrikv_locked_keys) > 0
          unless on (job, home) label_replace(ALERTS{alertname="DistrikvNoPrimary", alertstate="firing"}, "home", "$1", "shard", "(.*)")
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Transactions keep {{ $value }} keys locked until shard {{ $labels.home }} answers. Run distrikv status."
          runbook: findings.md#distrikvkeysstaylocked

      - alert: DistrikvLeasesNearLimit
        expr: max by (job, shard) (distrikv_lease_bytes / (distrikv_lease_limit_bytes > 0)) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leases of shard {{ $labels.shard }} use over 80% of their memory. Run distrikv lease list."
          runbook: findings.md#distrikvleasesnearlimit

      # Most samples must be slow, so one long stall does not fire these two.
      - alert: DistrikvSlowDisk
        expr: histogram_quantile(0.5, sum by (job, instance, le) (rate(distrikv_log_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Most syncs on {{ $labels.instance }} take over 100 ms, which delays writes. Check its disk."
          runbook: findings.md#distrikvslowdisk

      - alert: DistrikvSlowReplica
        expr: histogram_quantile(0.5, sum by (job, replica, le) (rate(distrikv_replica_wait_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes wait over 250 ms for the replicas on node {{ $labels.replica }}. Run distrikv status."
          runbook: findings.md#distrikvslowreplica

      - alert: DistrikvDiskAlmostFull
        expr: |
          distrikv_disk_free_bytes / distrikv_disk_bytes < 0.1
          unless on (job) ALERTS{alertname="DistrikvDiskFull", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free. Run distrikv usage."
          runbook: findings.md#distrikvdiskalmostfull

      # An evicting quota at its size is normal, so only the bytes that it cannot evict count.
      - alert: DistrikvQuotaAlmostFull
        expr: max by (job, prefix) ((distrikv_quota_used_bytes - distrikv_quota_evictable_bytes) / distrikv_quota_limit_bytes) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The quota on '{{ $labels.prefix }}' is {{ $value | humanizePercentage }} full. Run distrikv status."
          runbook: findings.md#distrikvquotaalmostfull

      - alert: DistrikvQuotaRefusesWrites
        expr: sum by (job, prefix) (increase(distrikv_quota_refused_writes_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The quota on '{{ $labels.prefix }}' refuses writes. Run distrikv quota list."
          runbook: findings.md#distrikvquotarefuseswrites

      # A scrape during a failover may miss queues. So that this ends no alert and restarts no timer, the rules for queues
      # also use the values of the last two minutes, unless a node's list is complete.
      # A held job may rightly take long, so only the ready ones count.
      - alert: DistrikvQueueBehind
        expr: |
          max by (job, queue) (distrikv_queue_oldest_ready_age_seconds
            or (last_over_time(distrikv_queue_oldest_ready_age_seconds[2m]) unless on (job) distrikv_queue_list_incomplete == 0)) > 600
          unless on (job, queue) (distrikv_queue_paused
            or (last_over_time(distrikv_queue_paused[2m]) unless on (job) distrikv_queue_list_incomplete == 0)) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A job of queue '{{ $labels.queue }}' has waited for {{ $value | humanizeDuration }}. Run distrikv queue show."
          runbook: findings.md#distrikvqueuebehind

      # A few bad jobs are normal. The median ignores the moments in which the jobs run again.
      - alert: DistrikvJobsKeepFailing
        expr: max by (job, queue) (quantile_over_time(0.5, distrikv_queue_retrying_jobs[5m])) >= 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} jobs of queue '{{ $labels.queue }}' have failed, and wait for another try. See the workers' logs."
          runbook: findings.md#distrikvjobskeepfailing

      # The age includes the wait for a worker. Other alerts report a long wait.
      - alert: DistrikvJobHeldLong
        expr: |
          max by (job, queue) ((distrikv_queue_oldest_age_seconds
            or (last_over_time(distrikv_queue_oldest_age_seconds[2m]) unless on (job) distrikv_queue_list_incomplete == 0))
            unless (distrikv_queue_oldest_ready_age_seconds
            or (last_over_time(distrikv_queue_oldest_ready_age_seconds[2m]) unless on (job) distrikv_queue_list_incomplete == 0)) > 600) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A job of queue '{{ $labels.queue }}' is still held, {{ $value | humanizeDuration }} after it became due. Run distrikv queue show."
          runbook: findings.md#distrikvjobheldlong

      - alert: DistrikvQueueStaysPaused
        expr: |
          max by (job, queue) ((distrikv_queue_ready_jobs
            or (last_over_time(distrikv_queue_ready_jobs[2m]) unless on (job) distrikv_queue_list_incomplete == 0))
            and (distrikv_queue_paused
            or (last_over_time(distrikv_queue_paused[2m]) unless on (job) distrikv_queue_list_incomplete == 0)) == 1) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Queue '{{ $labels.queue }}' is paused, and its jobs have waited for over an hour. Run distrikv queue resume."
          runbook: findings.md#distrikvqueuestayspaused

      # The count would miss a death while other jobs are revived, or beyond its limit. So a death is new if none as late was known an hour ago.
      # While the list is incomplete, only a firing alert keeps its last count. Otherwise a failover would bring back deleted jobs.
      - alert: DistrikvNewDeadJobs
        expr: |
          max by (job, queue) (distrikv_queue_dead_jobs
            or (last_over_time(distrikv_queue_dead_jobs[2m]) and on (job, queue) ALERTS{alertname="DistrikvNewDeadJobs"}
            unless on (job) distrikv_queue_list_incomplete == 0)) > 0 unless
          max by (job, queue) (distrikv_queue_last_death_timestamp_seconds
            or (last_over_time(distrikv_queue_last_death_timestamp_seconds[2m]) unless on (job) distrikv_queue_list_incomplete == 0))
          <= max by (job, queue) (max_over_time(distrikv_queue_last_death_timestamp_seconds[6h] offset 1h))
        labels: {severity: warning}
        annotations:
          summary: "Queue '{{ $labels.queue }}' has new dead jobs, and {{ $value }} in all. Run distrikv queue show."
          runbook: findings.md#distrikvnewdeadjobs

      - alert: DistrikvQueueListIncomplete
        expr: |
          min by (job) (distrikv_queue_list_incomplete) == 1
          unless on (job) ALERTS{alertname="DistrikvNoPrimary", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Some queues may be missing from the metrics, and would fire no alert. Run distrikv queue list."
          runbook: findings.md#distrikvqueuelistincomplete

      - alert: DistrikvQueuesNotScraped
        expr: |
          label_replace(max by (job) (up{job=~"queues-distrikv.*"}) == 0, "job", "$1", "job", "queues-(.*)")
          unless on (job) ALERTS{alertname=~"Distrikv(NoNodeScraped|CertificateExpired)", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The queues cannot be scraped, so they fire no alert. See the error on Prometheus's page of targets."
          runbook: findings.md#distrikvqueuesnotscraped

      # An automatic repair normally ends the damage sooner.
      - alert: DistrikvCopyDamaged
        expr: |
          distrikv_copy_damaged == 1
          unless on (job) ALERTS{alertname="DistrikvNoSoundCopy", alertstate="firing"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} is damaged on {{ $labels.instance }} and has not been repaired. Run distrikv status."
          runbook: findings.md#distrikvcopydamaged

      - alert: DistrikvCopyRepaired
        expr: distrikv_recent_repairs > 0 unless on (job, instance) distrikv_disk_failing == 1
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} rebuilt a damaged replica in the last week. Check its disk."
          runbook: findings.md#distrikvcopyrepaired

      - alert: DistrikvDiskFailing
        expr: distrikv_disk_failing == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} damages data repeatedly. Replace it."
          runbook: findings.md#distrikvdiskfailing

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
          runbook: findings.md#distrikvscruboverdue

      - alert: DistrikvCertificateExpires
        expr: |
          distrikv_certificate_renewal_timestamp_seconds < time()
          unless distrikv_certificate_expiry_timestamp_seconds < time()
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} or its CA expires soon."
          runbook: findings.md#distrikvcertificateexpires

      # Every node reports every user. It goes on after the expiry, until the user is rotated or removed.
      - alert: DistrikvTokenExpires
        expr: max by (job, user) (distrikv_token_expiry_timestamp_seconds) - 14 * 86400 < time()
        labels: {severity: warning}
        annotations:
          summary: "The token of user {{ $labels.user }} expires within 14 days, or has expired. Run distrikv user list."
          runbook: findings.md#distrikvtokenexpires

      - alert: DistrikvWritesSetAside
        expr: sum without (code) (distrikv_condition{code="writes_set_aside"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has saved writes that the cluster lacks. Run distrikv status."
          runbook: findings.md#distrikvwritessetaside

      - alert: DistrikvBackupStalled
        expr: sum by (job) (distrikv_condition{code="backup_stalled"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "backup --follow has stopped storing restore points. Check its process."
          runbook: findings.md#distrikvbackupstalled

      # The lowest age that any copy reports. The copies that know it may be down or replaced, so the last week's samples count too.
      - alert: DistrikvBackupIsOld
        expr: |
          time() - max by (job, shard) (max_over_time((time() - distrikv_backup_age_seconds)[7d:5m])) > 26 * 3600
          and on (job, shard) distrikv_copy_epoch
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of shard {{ $labels.shard }} is more than 26 hours old."
          runbook: findings.md#distrikvbackupisold

      - alert: DistrikvLogLinesDropped
        expr: increase(distrikv_dropped_log_lines_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops log lines. Check the reader of its standard error."
          runbook: findings.md#distrikvloglinesdropped

      - alert: DistrikvOpenPorts
        expr: distrikv_open_ports > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} serves callers without credentials."
          runbook: findings.md#distrikvopenports
