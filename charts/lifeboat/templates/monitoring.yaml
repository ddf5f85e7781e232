{{- $name := include "lifeboat.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- with .Values.monitoring.podMonitor }}
{{- if .enabled }}
# Pods, not Services: every replica is scraped, and nothing else would use the Services.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  {{- include "lifeboat.metadata" (dict "chart" $ "labels" .labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "lifeboat.name" $ }}
      app.kubernetes.io/instance: {{ $.Release.Name }}
      {{- if or (hasPrefix "127." $.Values.agent.listen.address) (eq $.Values.agent.listen.address "::1") }}
      # Agents answer on their own loopback only.
      app.kubernetes.io/component: operator
      {{- end }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .interval }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.prometheusRule }}
{{- if .enabled }}
{{- $runbook := default (printf "%s/blob/v%s/docs/runbook.md" $.Chart.Home $.Chart.AppVersion) .runbookUrl }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  {{- include "lifeboat.metadata" (dict "chart" $ "labels" .labels) | nindent 2 }}
spec:
  groups:
    - name: lifeboat.{{ $namespace }}.{{ $name }}
      rules:
        # Aggregated over the replicas: only the leader shows objects, and for a moment after a change two may. Where one Prometheus sees
        # several clusters, each stands for itself by the label `cluster`; elsewhere there is no such label, and nothing changes.
        - alert: LifeboatBackupTooOld
          expr: |-
            (
              time() - (
                max by (cluster, schedule) (lifeboat_schedule_last_success_timestamp_seconds{namespace="{{ $namespace }}"})
                or max by (cluster, schedule) (lifeboat_schedule_created_timestamp_seconds{namespace="{{ $namespace }}"})
              )
              > max by (cluster, schedule) (lifeboat_schedule_objective_seconds{namespace="{{ $namespace }}"})
            )
            and on (cluster, schedule) max by (cluster, schedule) (lifeboat_schedule_suspended{namespace="{{ $namespace }}"}) == 0
          for: 5m
          labels: {severity: critical, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatbackuptooold
            summary: The newest backup of schedule {{ "{{ $labels.schedule }}" }} is too old.
            description: >-
              There has been no successful backup for {{ "{{ $value | humanizeDuration }}" }}. Run
              `kubectl -n {{ $namespace }} describe etcdbs {{ "{{ $labels.schedule }}" }}`.
        - alert: LifeboatScheduleNotReady
          expr: |-
            max by (cluster, schedule) (lifeboat_schedule_ready{namespace="{{ $namespace }}"}) == 0
            and on (cluster, schedule) max by (cluster, schedule) (lifeboat_schedule_suspended{namespace="{{ $namespace }}"}) == 0
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatschedulenotready
            summary: Schedule {{ "{{ $labels.schedule }}" }} is not Ready, so its backups fail or are not started.
            description: Run `kubectl -n {{ $namespace }} get etcdbs {{ "{{ $labels.schedule }}" }} -o wide`.
        - alert: LifeboatBackupsFail
          expr: max by (cluster, schedule) (lifeboat_schedule_consecutive_failures{namespace="{{ $namespace }}"}) >= 2
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatbackupsfail
            summary: The last {{ "{{ $value }}" }} backups of schedule {{ "{{ $labels.schedule }}" }} failed.
            description: >-
              Run `kubectl -n {{ $namespace }} get etcdb -l etcd.lifeboat.dev/schedule={{ "{{ $labels.schedule }}" }} -o wide`.
        - alert: LifeboatNotRebuildable
          expr: |-
            max by (cluster, schedule, reason) (lifeboat_schedule_rebuildable{namespace="{{ $namespace }}"}) == 0
            unless on (cluster, schedule) lifeboat_schedule_suspended{namespace="{{ $namespace }}"} == 1
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatnotrebuildable
            summary: >-
              The backups of schedule {{ "{{ $labels.schedule }}" }} are not enough to rebuild the cluster if all
              control-plane nodes are lost ({{ "{{ $labels.reason }}" }}).
            description: >-
              The Rebuildable condition shows what is missing. Run `kubectl -n {{ $namespace }} describe etcdbs {{ "{{ $labels.schedule }}" }}`.
        - alert: LifeboatLocationUnavailable
          expr: max by (cluster, location) (lifeboat_location_available{namespace="{{ $namespace }}"}) == 0
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatlocationunavailable
            summary: Location {{ "{{ $labels.location }}" }} is unavailable.
            description: Run `kubectl -n {{ $namespace }} get etcdbl {{ "{{ $labels.location }}" }} -o wide`.
        - alert: LifeboatLocationNotWritable
          expr: |-
            max by (cluster, location) (lifeboat_location_writable{namespace="{{ $namespace }}"}) == 0
            and on (cluster, location) max by (cluster, location) (lifeboat_location_available{namespace="{{ $namespace }}"}) == 1
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatlocationnotwritable
            summary: Location {{ "{{ $labels.location }}" }} is reachable, but this cluster cannot write backups to it.
            description: Run `kubectl -n {{ $namespace }} describe etcdbl {{ "{{ $labels.location }}" }}`.
        - alert: LifeboatHeldAfterRestore
          expr: max by (cluster, location) (lifeboat_location_held_after_restore{namespace="{{ $namespace }}"}) == 1
          for: 1h
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatheldafterrestore
            summary: A restore reverted retention or encryption in location {{ "{{ $labels.location }}" }}.
            description: Lifeboat does not apply the restored settings until you accept or change them. Run `kubectl lifeboat status`.
        - alert: LifeboatArchivesLost
          expr: sum by (cluster, reason) (max by (cluster, schedule, reason) (lifeboat_unusable_archives{namespace="{{ $namespace }}"})) > 0
          labels: {severity: critical, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatarchiveslost
            summary: >-
              {{ "{{ $value }}" }} completed backups are no longer usable ({{ "{{ $labels.reason }}" }}).
            description: Their files were deleted or modified in the store. Run `kubectl -n {{ $namespace }} get etcdb -o wide`.
        - alert: LifeboatBackupNotVerified
          expr: max by (cluster, schedule) (lifeboat_last_backup_verified{namespace="{{ $namespace }}"}) == 0
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatbackupnotverified
            summary: >-
              The newest backup of schedule {{ "{{ $labels.schedule }}" }} was not verified at the requested level.
            description: >-
              The Verified condition shows the reason. Run `kubectl -n {{ $namespace }} get etcdb -l
              etcd.lifeboat.dev/schedule={{ "{{ $labels.schedule }}" }} -o wide`.
        - alert: LifeboatRehearsalFails
          expr: |-
            max by (cluster, schedule) (lifeboat_schedule_rehearsed{namespace="{{ $namespace }}"}) == 0
            and on (cluster, schedule) max by (cluster, schedule) (lifeboat_schedule_suspended{namespace="{{ $namespace }}"}) == 0
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatrehearsalfails
            summary: The rehearsal of schedule {{ "{{ $labels.schedule }}" }} failed, or cannot run.
            description: >-
              The Rehearsed condition shows the reason. Run `kubectl -n {{ $namespace }} describe etcdbs {{ "{{ $labels.schedule }}" }}`.
        - alert: LifeboatMemberNotReady
          expr: max by (cluster, node) (lifeboat_member_ready{namespace="{{ $namespace }}"}) == 0
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatmembernotready
            summary: The etcd member on node {{ "{{ $labels.node }}" }} cannot be backed up.
            description: Run `kubectl -n {{ $namespace }} get etcdm {{ "{{ $labels.node }}" }} -o wide`.
        - alert: LifeboatCertificateEnds
          expr: |-
            min by (cluster, node) (lifeboat_member_certificate_expiry_timestamp_seconds{namespace="{{ $namespace }}"}) - time()
            < 7 * 86400
          for: 1h
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatcertificateends
            summary: >-
              The etcd client certificate of node {{ "{{ $labels.node }}" }} expires in {{ "{{ $value | humanizeDuration }}" }}.
            description: After it expires, this node cannot take backups. On kubeadm, renew it with `kubeadm certs renew all`.
        # Objects may show what was true before: where statuses are refused nothing else says so.
        - alert: LifeboatWritesRefused
          expr: |-
            sum by (cluster, reason) (
              increase(lifeboat_reconcile_errors_total{namespace="{{ $namespace }}", reason=~"NotAdmitted|Forbidden|Refused"}[10m])
            ) > 0
          for: 10m
          labels: {severity: critical, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatwritesrefused
            summary: The API server is rejecting writes by the Lifeboat operator ({{ "{{ $labels.reason }}" }}).
            description: >-
              Backups might not run, and the status of Lifeboat's objects might be out of date. Run
              `kubectl -n {{ $namespace }} logs -l app.kubernetes.io/component=operator`.
        - alert: LifeboatMalformedObjects
          expr: max by (cluster, kind) (lifeboat_malformed_objects{namespace="{{ $namespace }}"}) > 0
          for: 15m
          labels: {severity: warning, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatmalformedobjects
            summary: >-
              {{ "{{ $value }}" }} objects of kind {{ "{{ $labels.kind }}" }} cannot be parsed, so the operator ignores them.
            description: The operator's log lists the objects. Check that the CRDs and the operator have the same version.
        # Without a leader none of the above would ever fire. Expected is one wherever agents are seen, or an operator was within a day; and
        # one at all.
        - alert: LifeboatNoLeader
          expr: |-
            (
              group by (cluster) (
                lifeboat_agent_build_info{namespace="{{ $namespace }}"}
                or last_over_time(lifeboat_operator_leader{namespace="{{ $namespace }}"}[1d])
              )
              unless on (cluster) (max by (cluster) (lifeboat_operator_leader{namespace="{{ $namespace }}"}) == 1)
            )
            or absent(last_over_time(lifeboat_operator_leader{namespace="{{ $namespace }}"}[1d]))
          for: 10m
          labels: {severity: critical, namespace: {{ $namespace }}}
          annotations:
            runbook_url: {{ $runbook }}#lifeboatnoleader
            summary: The Lifeboat operator has no leader, so no backups are started.
            description: >-
              Run `kubectl -n {{ $namespace }} get pods -l app.kubernetes.io/component=operator`, and check the pods' logs.
{{- end }}
{{- end }}
