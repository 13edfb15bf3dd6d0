rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - { series: 'flotilla_raft_has_leader{group="metadata",instance="a"}', values: "1x4 0x20" }
      - { series: 'flotilla_raft_has_leader{group="metadata",instance="b"}', values: "1x4 0x20" }
      - { series: 'flotilla_raft_has_leader{group="jobs",instance="a"}', values: "0x30" }
      - { series: 'flotilla_raft_has_leader{group="jobs",instance="b"}', values: "1x30" }
      - { series: 'flotilla_raft_disk_full{group="metadata",instance="a"}', values: "0x4 1x20" }
      - { series: 'flotilla_certificate_expiry_timestamp_seconds{instance="a"}', values: "604900x30" }
      - {
          series: 'flotilla_ca_expiry_timestamp_seconds{instance="a",kind="root",subject="CN=New"}',
          values: "9000000x30",
        }
      - { series: 'flotilla_certificate_expiry_timestamp_seconds{instance="b"}', values: "259800x30" }
      - {
          series: 'flotilla_ca_expiry_timestamp_seconds{instance="b",kind="root",subject="CN=Old"}',
          values: "259800x30",
        }
      - {
          series: 'flotilla_raft_leaderships_won_total{group="metadata",instance="a",reason="silence"}',
          values: "0+1x30",
        }
      - { series: 'flotilla_raft_commands_waiting{group="metadata",instance="a",state="queued"}', values: "0x4 500x20" }
      - { series: 'flotilla_metadata_fullness_ratio{instance="a"}', values: "0.8x4 0.9x20" }
      - { series: 'flotilla_backup_failed{instance="a"}', values: "0x8 1x20" }
      - { series: 'flotilla_backup_interval_seconds{instance="a"}', values: "3600x30" }
      - { series: 'flotilla_backup_age_seconds{instance="a"}', values: "60+30x30" }
    alert_rule_test:
      - { eval_time: 1m, alertname: FlotillaNoLeader }
      - eval_time: 5m
        alertname: FlotillaNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, group: metadata }
            exp_annotations: { summary: "group metadata has no leader and accepts no writes" }
      - { eval_time: 3m, alertname: FlotillaBackupMissing }
      - eval_time: 10m
        alertname: FlotillaBackupMissing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "scheduled backups are failing or not running" }
      - { eval_time: 1m, alertname: FlotillaDiskFull }
      - eval_time: 5m
        alertname: FlotillaDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, group: metadata, instance: a }
            exp_annotations: { summary: "a has no space for writes" }
      - { eval_time: 5m, alertname: FlotillaWritesQueue }
      - eval_time: 10m
        alertname: FlotillaWritesQueue
        exp_alerts:
          - exp_labels: { severity: warning, group: metadata, instance: a, state: queued }
            exp_annotations: { summary: "writes to group metadata are queueing at a" }
      - { eval_time: 1m, alertname: FlotillaMetadataFull }
      - eval_time: 5m
        alertname: FlotillaMetadataFull
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "the metadata at a has used 90% of its quota" }
      - { eval_time: 1m, alertname: FlotillaCertificateExpires }
      - eval_time: 10m
        alertname: FlotillaCertificateExpires
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "the certificate of a expires in 6d 23h 51m 40s" }
      - eval_time: 10m
        alertname: FlotillaCaExpires
        exp_alerts:
          - exp_labels: { severity: warning, kind: root, subject: CN=Old }
            exp_annotations: { summary: "the root CA CN=Old expires in 3d 0h 0m 0s" }
      - eval_time: 10m
        alertname: FlotillaLeaderChanges
        exp_alerts:
          - exp_labels: { severity: warning, group: metadata }
            exp_annotations: { summary: "group metadata changes its leader often" }
  # All directors are killed after two minutes, and Prometheus marks their series as stale.
  - interval: 30s
    input_series:
      - { series: 'flotilla_raft_has_leader{group="metadata",instance="a"}', values: "1x4 stale" }
    alert_rule_test:
      - { eval_time: 2m, alertname: FlotillaNoDirector }
      - { eval_time: 5m, alertname: FlotillaNoLeader }
      - eval_time: 5m
        alertname: FlotillaNoDirector
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "Prometheus reaches no director" }
  - interval: 30s
    input_series:
      - { series: 'flotilla_server_call_duration_seconds_count{method="text.count",code="OK"}', values: "0+90x40" }
      - {
          series: 'flotilla_server_call_duration_seconds_count{method="text.count",code="INTERNAL"}',
          values: "0+10x40",
        }
      - { series: 'flotilla_server_call_duration_seconds_count{method="echo.echo",code="OK"}', values: "0+90x40" }
      - {
          series: 'flotilla_server_call_duration_seconds_count{method="echo.echo",code="NOT_FOUND"}',
          values: "0+10x40",
        }
      - { series: 'flotilla_raft_disk_write_duration_seconds_bucket{instance="a",le="0.065536"}', values: "0+1x40" }
      - { series: 'flotilla_raft_disk_write_duration_seconds_bucket{instance="a",le="0.131072"}', values: "0+9x40" }
      - { series: 'flotilla_raft_disk_write_duration_seconds_bucket{instance="a",le="+Inf"}', values: "0+9x40" }
    alert_rule_test:
      - eval_time: 15m
        alertname: FlotillaCallsFail
        exp_alerts:
          - exp_labels: { severity: warning, method: text.count }
            exp_annotations: { summary: "10% of the calls of text.count fail" }
      - eval_time: 15m
        alertname: FlotillaSlowDisk
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "durable writes at a take 130.3ms" }
  - interval: 1m
    input_series:
      - { series: 'flotilla_jobs_ended_total{method="mail.send",state="interrupted"}', values: "_x6 1x30 2x5" }
      - { series: 'flotilla_jobs_ended_total{method="text.count",state="cancelled"}', values: "0+1x30" }
      - { series: flotilla_jobs_bytes, values: "50x5 70x30" }
      - { series: flotilla_jobs_quota_bytes, values: "100x35" }
    alert_rule_test:
      - { eval_time: 5m, alertname: FlotillaJobsFail }
      - { eval_time: 5m, alertname: FlotillaJobsFull }
      - eval_time: 10m
        alertname: FlotillaJobsFail
        exp_alerts:
          - exp_labels: { severity: warning, method: mail.send }
            exp_annotations: { summary: "jobs of mail.send have failed or were interrupted" }
      - { eval_time: 30m, alertname: FlotillaJobsFail }
      - eval_time: 40m
        alertname: FlotillaJobsFail
        exp_alerts:
          - exp_labels: { severity: warning, method: mail.send }
            exp_annotations: { summary: "jobs of mail.send have failed or were interrupted" }
      - eval_time: 10m
        alertname: FlotillaJobsFull
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "jobs have used 70% of their quota" }
  - interval: 15s
    input_series:
      - { series: 'flotilla_client_calls_shed_total{instance="gateway"}', values: "0+10x40" }
      - { series: 'flotilla_calls_shed_total{instance="w1"}', values: "0x4 100x36" }
    alert_rule_test:
      - { eval_time: 4m, alertname: FlotillaShedsCalls }
      - eval_time: 7m
        alertname: FlotillaShedsCalls
        exp_alerts:
          - exp_labels: { severity: warning, instance: gateway }
            exp_annotations: { summary: "gateway sheds calls that cannot meet their deadline" }
  # Of 4 slow methods, one is a stream and one runs jobs. The jobs of a third have ended long ago.
  - interval: 1m
    input_series:
      - series: 'flotilla_server_call_duration_seconds_bucket{method="text.count",class="data",le="4"}'
        values: "0x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="text.count",class="data",le="+Inf"}'
        values: "0+10x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="flotilla.jobs.submit",class="data",le="4"}'
        values: "0x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="flotilla.jobs.submit",class="data",le="+Inf"}'
        values: "0+10x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="text.follow",class="data",le="4"}'
        values: "0x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="text.follow",class="data",le="+Inf"}'
        values: "0+10x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="pdf.render",class="data",le="4"}'
        values: "0x20"
      - series: 'flotilla_server_call_duration_seconds_bucket{method="pdf.render",class="data",le="+Inf"}'
        values: "0+10x20"
      - { series: 'flotilla_server_method_info{method="text.count",kind="unary"}', values: "1x20" }
      - { series: 'flotilla_server_method_info{method="text.follow",kind="serverStream"}', values: "1x20" }
      - { series: 'flotilla_jobs_ended_total{method="pdf.render",state="succeeded"}', values: "0+10x20" }
      - { series: 'flotilla_jobs_ended_total{method="text.count",state="succeeded"}', values: "7x20" }
    alert_rule_test:
      - { eval_time: 9m, alertname: FlotillaCallsSlow }
      - eval_time: 15m
        alertname: FlotillaCallsSlow
        exp_alerts:
          - exp_labels: { severity: warning, method: text.count }
            exp_annotations: { summary: "calls of text.count take 4s (p99)" }
          - exp_labels: { severity: warning, method: flotilla.jobs.submit }
            exp_annotations: { summary: "calls of flotilla.jobs.submit take 4s (p99)" }
  - interval: 1m
    input_series:
      - series: 'flotilla_server_call_duration_seconds_count{method="flotilla.jobs.wait",code="UNAVAILABLE"}'
        values: "0+10x10"
      - series: 'flotilla_server_call_duration_seconds_count{method="flotilla.jobs.wait",code="INTERNAL"}'
        values: "0+10x10"
      - series: 'flotilla_server_call_duration_seconds_count{method="text.count",code="UNAVAILABLE"}'
        values: "0+10x10"
    alert_rule_test:
      - eval_time: 10m
        alertname: FlotillaCallsFail
        exp_alerts:
          - exp_labels: { severity: warning, method: flotilla.jobs.wait }
            exp_annotations: { summary: "50% of the calls of flotilla.jobs.wait fail" }
          - exp_labels: { severity: warning, method: text.count }
            exp_annotations: { summary: "100% of the calls of text.count fail" }
  - interval: 1m
    input_series:
      - { series: 'flotilla_partitions_open{partitioned_service="healthy"}', values: "4x10" }
      - { series: 'flotilla_partitions_unavailable{partitioned_service="healthy"}', values: "0x10" }
      - { series: 'flotilla_partition_opens_total{partitioned_service="healthy",outcome="succeeded"}', values: "4x10" }
      - { series: 'flotilla_partitions_open{partitioned_service="moving"}', values: "3x10" }
      - { series: 'flotilla_partitions_unavailable{partitioned_service="moving"}', values: "1x10" }
      - { series: 'flotilla_partition_opens_total{partitioned_service="moving",outcome="succeeded"}', values: "4+1x10" }
      - { series: 'flotilla_partitions_open{partitioned_service="failing"}', values: "3x10" }
      - { series: 'flotilla_partitions_unavailable{partitioned_service="failing"}', values: "1x10" }
      - { series: 'flotilla_partition_opens_total{partitioned_service="failing",outcome="succeeded"}', values: "3x10" }
      - { series: 'flotilla_partitions_open{partitioned_service="stopped"}', values: "4x3 stale" }
      - { series: 'flotilla_partitions_unavailable{partitioned_service="stopped"}', values: "0x3 stale" }
      - {
          series: 'flotilla_partition_opens_total{partitioned_service="stopped",outcome="succeeded"}',
          values: "4x3 stale",
        }
    alert_rule_test:
      - { eval_time: 1m, alertname: FlotillaPartitionsUnavailable }
      - eval_time: 10m
        alertname: FlotillaPartitionsUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, partitioned_service: failing }
            exp_annotations: { summary: "partitions of failing are open on no worker" }
          - exp_labels: { severity: critical, partitioned_service: stopped }
            exp_annotations: { summary: "partitions of stopped are open on no worker" }
