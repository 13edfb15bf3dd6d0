# Alerts for a Flotilla cluster. The book's "Troubleshooting" page explains how to respond to each.
# Test them with `promtool test rules alerts.test.yml`.
groups:
  - name: flotilla
    rules:
      - alert: FlotillaNodeDown
        expr: up{job="flotilla"} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not answer" }
      # Without any director, the metric that FlotillaNoLeader uses is absent.
      - alert: FlotillaNoDirector
        expr: absent(flotilla_raft_has_leader)
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Prometheus reaches no director" }
      - alert: FlotillaNoLeader
        expr: max by (group) (flotilla_raft_has_leader) == 0
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "group {{ $labels.group }} has no leader and accepts no writes" }
      - alert: FlotillaLeaderChanges
        expr: sum by (group) (increase(flotilla_raft_leaderships_won_total[15m])) > 3
        labels: { severity: warning }
        annotations: { summary: "group {{ $labels.group }} changes its leader often" }
      - alert: FlotillaSlowDisk
        expr: >
          histogram_quantile(0.99, sum by (instance, le)
          (rate(flotilla_raft_disk_write_duration_seconds_bucket[5m]))) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "durable writes at {{ $labels.instance }} take {{ $value | humanizeDuration }}" }
      - alert: FlotillaMemberLags
        expr: flotilla_raft_member_lag_entries > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          { summary: "director {{ $labels.member }} lags by {{ $value }} entries in group {{ $labels.group }}" }
      - alert: FlotillaDiskFull
        expr: flotilla_raft_disk_full == 1
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has no space for writes" }
      - alert: FlotillaMetadataFull
        expr: flotilla_metadata_fullness_ratio > 0.85
        for: 1m
        labels: { severity: warning }
        annotations:
          { summary: "the metadata at {{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota" }
      - alert: FlotillaDiskSpaceLow
        expr: flotilla_disk_free_bytes / flotilla_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left" }
      - alert: FlotillaCertificateExpires
        expr: >
          flotilla_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          unless ignoring (kind, subject)
          flotilla_ca_expiry_timestamp_seconds == ignoring (kind, subject) group_left flotilla_certificate_expiry_timestamp_seconds
        labels: { severity: warning }
        annotations: { summary: "the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}" }
      - alert: FlotillaCaExpires
        expr: min by (kind, subject) (flotilla_ca_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          { summary: "the {{ $labels.kind }} CA {{ $labels.subject }} expires in {{ $value | humanizeDuration }}" }
      - alert: FlotillaBackupMissing
        expr: >
          max(flotilla_backup_failed) == 1
          or max(flotilla_backup_age_seconds) > 2 * max(flotilla_backup_interval_seconds) + 600
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "scheduled backups are failing or not running" }
      - alert: FlotillaWritesQueue
        expr: min_over_time(flotilla_raft_commands_waiting{state="queued"}[5m]) > 100
        labels: { severity: warning }
        annotations: { summary: "writes to group {{ $labels.group }} are queueing at {{ $labels.instance }}" }
      - alert: FlotillaOverloaded
        expr: sum by (instance) (rate(flotilla_refused_overload_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} rejects calls, because too many are in flight" }
      - alert: FlotillaShedsCalls
        expr: rate(flotilla_calls_shed_total[1m]) > 0 or rate(flotilla_client_calls_shed_total[1m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} sheds calls that cannot meet their deadline" }
      # A long poll for jobs ends with UNAVAILABLE whenever its caller exits.
      - alert: FlotillaCallsFail
        expr: >
          sum by (method) (rate(flotilla_server_call_duration_seconds_count{code!~"OK|CANCELLED|INVALID_ARGUMENT|NOT_FOUND"}[5m])
          unless rate(flotilla_server_call_duration_seconds_count{code="UNAVAILABLE",method=~"flotilla.jobs.(take|wait|forward|forwardWork)"}[5m]))
          / sum by (method) (rate(flotilla_server_call_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $value | humanizePercentage }} of the calls of {{ $labels.method }} fail" }
      # Long polls, streams and jobs take long by design. Exclude your own slow methods in the same way as the polls.
      - alert: FlotillaCallsSlow
        expr: >
          histogram_quantile(0.99, sum by (method, le)
          (rate(flotilla_server_call_duration_seconds_bucket{class="data",method!~"flotilla.jobs.(take|wait|forward|forwardWork)"}[5m]))) > 1
          unless on (method) last_over_time(flotilla_server_method_info{kind!="unary"}[5m])
          unless on (method) increase(flotilla_jobs_ended_total[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "calls of {{ $labels.method }} take {{ $value | humanizeDuration }} (p99)" }
      # The counters of a new method or leader may be above 0 at their first scrape.
      - alert: FlotillaJobsFail
        expr: >
          sum by (method) (increase(flotilla_jobs_ended_total{state=~"failed|interrupted"}[15m]) > 0
          or (flotilla_jobs_ended_total{state=~"failed|interrupted"} > 0 unless flotilla_jobs_ended_total offset 15m))
        labels: { severity: warning }
        annotations: { summary: "jobs of {{ $labels.method }} have failed or were interrupted" }
      # The submits of a single identity are rejected at 75 %.
      - alert: FlotillaJobsFull
        expr: max(flotilla_jobs_bytes / flotilla_jobs_quota_bytes) > 0.6
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "jobs have used {{ $value | humanizePercentage }} of their quota" }
      # It also fires if a service has lost all workers. During a deploy, some partitions are always moving, but their opens succeed.
      - alert: FlotillaPartitionsUnavailable
        expr: >
          group by (partitioned_service) (last_over_time(flotilla_partitions_open[1h] offset 2m))
          unless on (partitioned_service) flotilla_partitions_unavailable == 0
          unless on (partitioned_service) increase(flotilla_partition_opens_total{outcome="succeeded"}[2m]) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "partitions of {{ $labels.partitioned_service }} are open on no worker" }
      - alert: FlotillaEventLoopDelay
        expr: flotilla_event_loop_delay_seconds{percentile="99"} > 0.2
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "the process at {{ $labels.instance }} has a high event-loop delay" }
