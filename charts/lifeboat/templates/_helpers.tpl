{{- define "lifeboat.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" }}
{{- end }}

{{/* Prefix of every name. Short enough for the suffixes that are added to it. */}}
{{- define "lifeboat.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" }}
{{- else if contains (include "lifeboat.name" .) .Release.Name }}
{{- .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "lifeboat.name" .) | trunc 40 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{/* Call with (list $ "operator"): labels by which a component's pods are selected. They never change. */}}
{{- define "lifeboat.selectorLabels" -}}
{{- $top := index . 0 -}}
app.kubernetes.io/name: {{ include "lifeboat.name" $top }}
app.kubernetes.io/instance: {{ $top.Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{/*
Labels and annotations of an object or a pod. Call with a dict: "chart" is the root context; "component", "labels" and "annotations"
may be left out. Labels that pods are selected by cannot be replaced, all others can.
*/}}
{{- define "lifeboat.metadata" -}}
{{- $chart := .chart -}}
{{- $selector := dict "app.kubernetes.io/name" (include "lifeboat.name" $chart) "app.kubernetes.io/instance" $chart.Release.Name -}}
{{- with .component -}}
{{- $_ := set $selector "app.kubernetes.io/component" . -}}
{{- end -}}
{{- $general := dict
  "helm.sh/chart" (printf "%s-%s" $chart.Chart.Name $chart.Chart.Version | replace "+" "_")
  "app.kubernetes.io/version" $chart.Chart.AppVersion
  "app.kubernetes.io/part-of" "lifeboat"
  "app.kubernetes.io/managed-by" $chart.Release.Service -}}
labels:
  {{- merge $selector (default dict .labels) (default dict $chart.Values.commonLabels) $general | toYaml | nindent 2 }}
{{- with merge dict (default dict .annotations) (default dict $chart.Values.commonAnnotations) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/*
Whether the chart makes a component's service account: "true", or nothing. Call with (list $ "operator"). Here and elsewhere a value may
be absent: `helm upgrade --reuse-values` knows no value that its last release did not have.
*/}}
{{- define "lifeboat.makesAccount" -}}
{{- if ne (index (index . 0).Values (index . 1)).serviceAccount.create false -}}true{{- end -}}
{{- end }}

{{/* Name of a component's service account. Call with (list $ "operator"). */}}
{{- define "lifeboat.account" -}}
{{- $chart := index . 0 -}}
{{- $component := index . 1 -}}
{{- $account := (index $chart.Values $component).serviceAccount -}}
{{- if not (or (include "lifeboat.makesAccount" .) $account.name) -}}
{{- fail (printf "%s.serviceAccount.create is false: set %s.serviceAccount.name to the name of an existing ServiceAccount" $component $component) -}}
{{- end -}}
{{- default (printf "%s-%s" (include "lifeboat.fullname" $chart) $component) $account.name -}}
{{- end }}

{{/* Fails where operator and agents could not be told apart: each has rights of its own, and admission policies know them by name. */}}
{{- define "lifeboat.checkAccounts" -}}
{{- if eq (include "lifeboat.account" (list . "operator")) (include "lifeboat.account" (list . "agent")) -}}
{{- fail "operator.serviceAccount.name and agent.serviceAccount.name must differ" -}}
{{- end -}}
{{- end }}

{{/* Name of a cluster-scoped object: with the namespace, so that two releases do not clash. Call with (list $ "agent"). */}}
{{- define "lifeboat.clusterName" -}}
{{- $top := index . 0 -}}
{{ include "lifeboat.fullname" $top }}-{{ index . 1 }}.{{ $top.Release.Namespace }}
{{- end }}

{{/* Call with (list $ .Values.operator.image). */}}
{{- define "lifeboat.image" -}}
{{- $top := index . 0 -}}
{{- $image := index . 1 -}}
{{- $name := printf "%s/%s" (trimSuffix "/" $top.Values.image.registry) $image.name -}}
{{- if $image.digest -}}
{{ $name }}@{{ $image.digest }}
{{- else -}}
{{ $name }}:{{ default $top.Chart.AppVersion $top.Values.image.tag }}
{{- end }}
{{- end }}

{{/* The host's directories that the agent sees, as a JSON list. */}}
{{- define "lifeboat.agent.hostDirectories" -}}
{{- $host := .Values.agent.host -}}
{{- concat (list $host.kubernetes $host.etcdData) $host.directories | compact | uniq | toJson }}
{{- end }}

{{/* Fails where a restore could not be carried out. */}}
{{- define "lifeboat.agent.checkRestore" -}}
{{- $agent := .Values.agent -}}
{{- if $agent.restore.enabled -}}
{{- if or (not $agent.hostTools.install) $agent.toolsDir -}}
{{- fail "agent.restore.enabled requires agent.hostTools.install=true and an empty agent.toolsDir, because a restore runs the binary that the chart installs on the node" -}}
{{- end -}}
{{- if not $agent.host.etcdData -}}
{{- fail "agent.restore.enabled requires agent.host.etcdData, because the restored data is staged in that directory" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Fails where a location could mean one of two directories. */}}
{{- define "lifeboat.agent.checkDirectories" -}}
{{- $names := list -}}
{{- range .Values.agent.directories -}}
{{- if has .name $names -}}
{{- fail (printf "agent.directories: the name %s is used more than once" .name) -}}
{{- end -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- end }}

{{/* Where the agent sees a directory of agent.directories: with restores, where the host itself has it. Call with (list . directory). */}}
{{- define "lifeboat.agent.directory" -}}
{{- $values := (index . 0).Values -}}
{{- $directory := index . 1 -}}
{{- if and $values.agent.restore.enabled $directory.hostPath -}}
{{- $directory.hostPath -}}
{{- else -}}
/directories/{{ $directory.name }}
{{- end -}}
{{- end }}

{{/* Fails where an override names a path that the agent could not see. */}}
{{- define "lifeboat.agent.checkDiscovery" -}}
{{- $seen := include "lifeboat.agent.hostDirectories" . | fromJsonArray -}}
{{- range $key := list "manifestDir" "dataDir" "etcdCA" "etcdCert" "etcdKey" -}}
{{- $path := index $.Values.agent.discovery $key -}}
{{- $state := dict "covered" (empty $path) -}}
{{- range $directory := $seen -}}
{{- if or (eq $path $directory) (hasPrefix (printf "%s/" $directory) $path) -}}
{{- $_ := set $state "covered" true -}}
{{- end -}}
{{- end -}}
{{- if not $state.covered -}}
{{- fail (printf "agent.discovery.%s: %s is not in any directory that the agent mounts (%s): set agent.host.etcdData, or add its directory to agent.host.directories" $key $path (join ", " $seen)) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Address and port as a program takes them. Call with a `listen` value. */}}
{{- define "lifeboat.listen" -}}
{{- printf (ternary "[%s]:%v" "%s:%v" (contains ":" .address)) .address .port }}
{{- end }}

{{/* The pod that restarts the kubelet of a worker, as YAML. The operator adds the node, and what to run. */}}
{{- define "lifeboat.workerPod" -}}
{{- $agent := .Values.agent -}}
restartPolicy: Never
# As long as the operator waits for it.
activeDeadlineSeconds: 600
automountServiceAccountToken: false
enableServiceLinks: false
# The host's first process leads to the host's own service manager.
hostPID: true
# It starts where the network of pods is broken, and takes no address.
hostNetwork: true
tolerations: [{operator: Exists}]
{{- with $agent.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsUser: 0
  runAsGroup: 0
  {{- with $agent.seLinuxOptions }}
  seLinuxOptions:
    {{- toYaml . | nindent 4 }}
  {{- end }}
containers:
  - name: restart-kubelet
    image: {{ include "lifeboat.image" (list . $agent.image) }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    # What it says last stands in the pod's status, where the operator reads it.
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext: {privileged: true, readOnlyRootFilesystem: true}
    {{- with .Values.workers.restart.resources }}
    resources:
      {{- toYaml . | nindent 6 }}
    {{- end }}
{{- end }}
