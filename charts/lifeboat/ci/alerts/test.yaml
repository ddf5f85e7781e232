# What promtool plays against the alerts as rendered for namespace `lifeboat` (hack/charts.sh).
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a schedule whose backups lack the files of the control plane
    interval: 1m
    input_series:
      - {series: 'lifeboat_schedule_rebuildable{namespace="lifeboat", schedule="plain", reason="EncryptionKeyMissing"}', values: "0x30"}
      - {series: 'lifeboat_schedule_rebuildable{namespace="lifeboat", schedule="sealed", reason="Succeeded"}', values: "1x30"}
      - {series: 'lifeboat_schedule_rebuildable{namespace="lifeboat", schedule="paused", reason="FilesMissing"}', values: "0x30"}
      - {series: 'lifeboat_schedule_suspended{namespace="lifeboat", schedule="paused"}', values: "1x30"}
    promql_expr_test:
      - expr: 'count by (reason) (ALERTS{alertname="LifeboatNotRebuildable", alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{labels: '{reason="EncryptionKeyMissing"}', value: 1}]
  - name: a schedule that fails, an archive that is gone, a location that refuses
    interval: 1m
    input_series:
      # Two replicas; only the leader shows objects.
      - {series: 'lifeboat_operator_leader{namespace="lifeboat", pod="a"}', values: "1x60"}
      - {series: 'lifeboat_operator_leader{namespace="lifeboat", pod="b"}', values: "0x60"}
      - {series: 'lifeboat_schedule_last_success_timestamp_seconds{namespace="lifeboat", pod="a", schedule="hourly"}', values: "0x60"}
      - {series: 'lifeboat_schedule_last_success_timestamp_seconds{namespace="lifeboat", pod="a", schedule="paused"}', values: "0x60"}
      - {series: 'lifeboat_schedule_created_timestamp_seconds{namespace="lifeboat", pod="a", schedule="never"}', values: "0x60"}
      - {series: 'lifeboat_schedule_objective_seconds{namespace="lifeboat", pod="a", schedule="hourly"}', values: "1200x60"}
      - {series: 'lifeboat_schedule_objective_seconds{namespace="lifeboat", pod="a", schedule="paused"}', values: "1200x60"}
      - {series: 'lifeboat_schedule_objective_seconds{namespace="lifeboat", pod="a", schedule="never"}', values: "1800x60"}
      - {series: 'lifeboat_schedule_suspended{namespace="lifeboat", pod="a", schedule="hourly"}', values: "0x60"}
      - {series: 'lifeboat_schedule_suspended{namespace="lifeboat", pod="a", schedule="paused"}', values: "1x60"}
      - {series: 'lifeboat_schedule_suspended{namespace="lifeboat", pod="a", schedule="never"}', values: "0x60"}
      - {series: 'lifeboat_schedule_ready{namespace="lifeboat", pod="a", schedule="hourly"}', values: "1x60"}
      - {series: 'lifeboat_schedule_ready{namespace="lifeboat", pod="a", schedule="paused"}', values: "0x60"}
      - {series: 'lifeboat_schedule_ready{namespace="lifeboat", pod="a", schedule="never"}', values: "1x20 0x40"}
      - {series: 'lifeboat_schedule_consecutive_failures{namespace="lifeboat", pod="a", schedule="hourly"}', values: "1x20 2x40"}
      - {series: 'lifeboat_unusable_archives{namespace="lifeboat", pod="a", schedule="hourly", reason="ArchiveMissing"}', values: "_x30 2x30"}
      - {series: 'lifeboat_location_available{namespace="lifeboat", pod="a", location="bucket"}', values: "1x60"}
      - {series: 'lifeboat_location_writable{namespace="lifeboat", pod="a", location="bucket"}', values: "0x60"}
      - {series: 'lifeboat_location_available{namespace="lifeboat", pod="a", location="away"}', values: "0x60"}
      - {series: 'lifeboat_location_writable{namespace="lifeboat", pod="a", location="away"}', values: "0x60"}
      - {series: 'lifeboat_last_backup_verified{namespace="lifeboat", pod="a", schedule="hourly"}', values: "1x60"}
      # Another installation's are no business of ours.
      - {series: 'lifeboat_schedule_consecutive_failures{namespace="other", pod="a", schedule="foreign"}', values: "9x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatBackupTooOld"})', eval_time: 19m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatBackupTooOld", alertstate="firing", schedule="hourly"})', eval_time: 30m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatBackupTooOld", alertstate="firing", schedule="never"})', eval_time: 40m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatScheduleNotReady", alertstate="firing"})', eval_time: 30m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatScheduleNotReady", alertstate="firing", schedule="never"})', eval_time: 40m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{schedule="paused"})', eval_time: 60m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatBackupsFail"})', eval_time: 15m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatBackupsFail", alertstate="firing"})', eval_time: 30m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatArchivesLost"})', eval_time: 25m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatArchivesLost", alertstate="firing", reason="ArchiveMissing"})', eval_time: 45m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatLocationNotWritable", alertstate="firing"})', eval_time: 30m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatLocationUnavailable", alertstate="firing", location="away"})', eval_time: 30m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname=~"LifeboatBackupNotVerified|LifeboatNoLeader|LifeboatMemberNotReady"})', eval_time: 60m, exp_samples: []}
  - name: a rehearsal fails, and a later one succeeds
    interval: 1m
    input_series:
      - {series: 'lifeboat_schedule_rehearsed{namespace="lifeboat", schedule="hourly"}', values: "1x10 0x30 1x20"}
      - {series: 'lifeboat_schedule_rehearsed{namespace="lifeboat", schedule="paused"}', values: "0x60"}
      - {series: 'lifeboat_schedule_suspended{namespace="lifeboat", schedule="hourly"}', values: "0x60"}
      - {series: 'lifeboat_schedule_suspended{namespace="lifeboat", schedule="paused"}', values: "1x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatRehearsalFails", alertstate="firing"})', eval_time: 30m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatRehearsalFails"})', eval_time: 50m, exp_samples: []}
  - name: a hold after a restore lasts longer than an hour
    interval: 1m
    input_series:
      - {series: 'lifeboat_location_held_after_restore{namespace="lifeboat", location="offsite"}', values: "1x70 0x20"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatHeldAfterRestore", alertstate="firing"})', eval_time: 30m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatHeldAfterRestore", alertstate="firing"})', eval_time: 65m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatHeldAfterRestore"})', eval_time: 80m, exp_samples: []}
  - name: a client certificate ends within the week
    interval: 1m
    input_series:
      # Half an hour from now, seven days are left.
      - {series: 'lifeboat_member_certificate_expiry_timestamp_seconds{namespace="lifeboat", pod="a", node="m1"}', values: "606600x150"}
      - {series: 'lifeboat_member_certificate_expiry_timestamp_seconds{namespace="lifeboat", pod="a", node="m2"}', values: "31536000x150"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatCertificateEnds"})', eval_time: 29m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatCertificateEnds", alertstate="firing", node="m1"})', eval_time: 120m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="LifeboatCertificateEnds", node="m2"})', eval_time: 120m, exp_samples: []}
  - name: a webhook refuses what the operator writes
    interval: 1m
    input_series:
      - {series: 'lifeboat_operator_leader{namespace="lifeboat", pod="a"}', values: "1x40"}
      - {series: 'lifeboat_reconcile_errors_total{namespace="lifeboat", pod="a", controller="schedules", reason="NotAdmitted"}', values: "0+1x40"}
      # An API server that is away has alerts of its own.
      - {series: 'lifeboat_reconcile_errors_total{namespace="lifeboat", pod="a", controller="schedules", reason="Unavailable"}', values: "0+9x40"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatWritesRefused", alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="LifeboatWritesRefused", alertstate="firing"})', eval_time: 30m, exp_samples: [{value: 1}]}
  - name: nobody leads
    interval: 1m
    input_series:
      - {series: 'lifeboat_operator_leader{namespace="lifeboat", pod="a"}', values: "0x30"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatNoLeader", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
  - name: one Prometheus of several clusters, where a healthy one hides no other
    interval: 1m
    input_series:
      - {series: 'lifeboat_operator_leader{cluster="well", namespace="lifeboat", pod="a"}', values: "1x60"}
      - {series: 'lifeboat_operator_leader{cluster="headless", namespace="lifeboat", pod="a"}', values: "0x60"}
      # Its operator is gone; agents are still seen.
      - {series: 'lifeboat_operator_leader{cluster="gone", namespace="lifeboat", pod="a"}', values: "1x20 _x40"}
      - {series: 'lifeboat_agent_build_info{cluster="gone", namespace="lifeboat", pod="b", version="1"}', values: "1x60"}
      # So is everything of this one.
      - {series: 'lifeboat_operator_leader{cluster="silent", namespace="lifeboat", pod="a"}', values: "1x20 stale _x39"}
      - {series: 'lifeboat_schedule_last_success_timestamp_seconds{cluster="well", namespace="lifeboat", pod="a", schedule="hourly"}', values: "0+60x60"}
      - {series: 'lifeboat_schedule_objective_seconds{cluster="well", namespace="lifeboat", pod="a", schedule="hourly"}', values: "1200x60"}
      - {series: 'lifeboat_schedule_suspended{cluster="well", namespace="lifeboat", pod="a", schedule="hourly"}', values: "0x60"}
      - {series: 'lifeboat_schedule_last_success_timestamp_seconds{cluster="headless", namespace="lifeboat", pod="a", schedule="hourly"}', values: "0x60"}
      - {series: 'lifeboat_schedule_objective_seconds{cluster="headless", namespace="lifeboat", pod="a", schedule="hourly"}', values: "1200x60"}
      - {series: 'lifeboat_schedule_suspended{cluster="headless", namespace="lifeboat", pod="a", schedule="hourly"}', values: "0x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatNoLeader", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
      - expr: 'count by (cluster) (ALERTS{alertname="LifeboatNoLeader", alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - {labels: '{cluster="headless"}', value: 1}
          - {labels: '{cluster="gone"}', value: 1}
          - {labels: '{cluster="silent"}', value: 1}
      - expr: 'count by (cluster) (ALERTS{alertname="LifeboatBackupTooOld", alertstate="firing"})'
        eval_time: 50m
        exp_samples: [{labels: '{cluster="headless"}', value: 1}]
  - name: never an operator
    interval: 1m
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="LifeboatNoLeader", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
