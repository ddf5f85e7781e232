{{- include "lifeboat.agent.checkDiscovery" . }}
{{- include "lifeboat.agent.checkRestore" . }}
{{- include "lifeboat.agent.checkDirectories" . }}
{{- include "lifeboat.checkAccounts" . }}
{{- $name := printf "%s-agent" (include "lifeboat.fullname" .) }}
{{- $agent := .Values.agent }}
{{- $hostDirectories := include "lifeboat.agent.hostDirectories" . | fromJsonArray }}
{{- $restores := $agent.restore.enabled }}
{{- /* The executor on the host finds state and tools at the paths that it was started with. */}}
{{- $stateDir := $restores | ternary $agent.stateDir "/var/lib/lifeboat" }}
{{- $toolsRoot := $restores | ternary $agent.hostTools.directory "/opt/lifeboat" }}
{{- $listensOnAll := has $agent.listen.address (list "0.0.0.0" "::") }}
{{- if include "lifeboat.makesAccount" (list . "agent") }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "lifeboat.account" (list . "agent") }}
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent" "annotations" $agent.serviceAccount.annotations) | nindent 2 }}
# The pods ask for their tokens themselves; no other pod gets one by naming this account.
automountServiceAccountToken: false
---
{{- end }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
spec:
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "lifeboat.selectorLabels" (list . "agent") | nindent 6 }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      # The others can still be assigned a backup.
      maxUnavailable: 1
  template:
    metadata:
      {{- $annotations := merge dict (default dict $agent.podAnnotations) (dict "kubectl.kubernetes.io/default-container" "agent") }}
      {{- include "lifeboat.metadata" (dict "chart" . "component" "agent" "labels" $agent.podLabels "annotations" $annotations) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "lifeboat.account" (list . "agent") }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $agent.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      # etcd's client port is open on the host's loopback only.
      hostNetwork: true
      {{- if $restores }}
      # The host's first process leads to the host's own file system and service manager.
      hostPID: true
      {{- end }}
      dnsPolicy: {{ $agent.dnsPolicy }}
      # Time to abort an upload, so that no parts are left in the bucket.
      terminationGracePeriodSeconds: 60
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              {{- toYaml $agent.nodeSelectorTerms | nindent 14 }}
      {{- with $agent.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        # etcd's client key belongs to root and is closed to all others.
        runAsUser: 0
        runAsGroup: 0
        seccompProfile: {type: RuntimeDefault}
        {{- with $agent.seLinuxOptions }}
        seLinuxOptions:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      {{- if $agent.hostTools.install }}
      initContainers:
        # The program and etcd's own tools, on the master itself: they are needed when no container can be started.
        - name: install
          image: {{ include "lifeboat.image" (list . $agent.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [install, --directory, /host/opt/lifeboat]
          resources:
            {{- toYaml $agent.resources | nindent 12 }}
          securityContext:
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: host-tools
              mountPath: /host/opt/lifeboat
      {{- end }}
      containers:
        - name: agent
          image: {{ include "lifeboat.image" (list . $agent.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [agent]
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LIFEBOAT_LISTEN
              value: {{ include "lifeboat.listen" $agent.listen | quote }}
            - name: LIFEBOAT_LOG_FORMAT
              value: {{ .Values.log.format }}
            - name: LIFEBOAT_LOG_LEVEL
              value: {{ .Values.log.level | quote }}
            - name: LIFEBOAT_HOST_ROOT
              value: /host
            - name: LIFEBOAT_STATE_DIR
              value: {{ $stateDir }}
            {{- if kindIs "bool" $agent.controlPlaneFiles }}
            - name: LIFEBOAT_CONTROL_PLANE_FILES
              value: {{ $agent.controlPlaneFiles | quote }}
            {{- end }}
            {{- if $restores }}
            - name: LIFEBOAT_RESTORE
              value: "true"
            - name: LIFEBOAT_HOST_PROGRAM
              value: {{ $toolsRoot }}/bin/lifeboat
            {{- end }}
            {{- range $variable, $key := dict
              "LIFEBOAT_MANIFEST_DIR" "manifestDir" "LIFEBOAT_DATA_DIR" "dataDir" "LIFEBOAT_ETCD_ENDPOINT" "etcdEndpoint"
              "LIFEBOAT_ETCD_CA" "etcdCA" "LIFEBOAT_ETCD_CERT" "etcdCert" "LIFEBOAT_ETCD_KEY" "etcdKey"
              "LIFEBOAT_KUBLR_SERVICES" "kublrServices" }}
            {{- with index $agent.discovery $key }}
            - name: {{ $variable }}
              value: {{ . | quote }}
            {{- end }}
            {{- end }}
            {{- if or $agent.toolsDir $agent.hostTools.install }}
            - name: LIFEBOAT_TOOLS_DIR
              value: {{ $toolsRoot }}/tools
            {{- end }}
            {{- if $agent.directories }}
            - name: LIFEBOAT_DIRECTORIES
              value: {{ range $index, $directory := $agent.directories }}{{ if $index }},{{ end }}{{ .name }}={{ include "lifeboat.agent.directory" (list $ .) }}{{ end }}
            {{- end }}
            {{- with $agent.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: {{ $agent.listen.port }}
              # Said aloud because of the host's network: the scheduler then knows that the port is taken.
              hostPort: {{ $agent.listen.port }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
              {{- if not $listensOnAll }}
              host: {{ $agent.listen.address | quote }}
              {{- end }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
              {{- if not $listensOnAll }}
              host: {{ $agent.listen.address | quote }}
              {{- end }}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml $agent.resources | nindent 12 }}
          securityContext:
            readOnlyRootFilesystem: true
            {{- if $restores }}
            # Enters the host's mount namespace, and looks who holds etcd's files open.
            privileged: true
            {{- else }}
            privileged: false
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
              {{- with $agent.capabilities }}
              add:
                {{- toYaml . | nindent 16 }}
              {{- end }}
            {{- end }}
          volumeMounts:
            {{- range $index, $path := $hostDirectories }}
            - name: host-{{ $index }}
              mountPath: /host{{ $path }}
              {{- if and $restores (eq $path $agent.host.etcdData) }}
              # An order is sealed beside etcd's data.
              readOnly: false
              {{- else }}
              readOnly: true
              # File systems mounted below it are no more writable than itself.
              recursiveReadOnly: IfPossible
              {{- end }}
            {{- end }}
            {{- if $agent.host.kubeletConfig }}
            - name: kubelet-config
              # Where the agent looks for it, wherever it is on the host.
              mountPath: /host/var/lib/kubelet/config.yaml
              readOnly: true
            {{- if ne (clean $agent.host.kubeletConfig) "/var/lib/kubelet/config.yaml" }}
            - name: kubelet-config
              # Where the agent looks for it if it can see the kubelet's --config flag.
              mountPath: /host{{ $agent.host.kubeletConfig }}
              readOnly: true
            {{- end }}
            {{- end }}
            - name: state
              mountPath: {{ $stateDir }}
            {{- if $restores }}
            # Manifests that the guard holds lie there, and are read as those of the host.
            - name: state
              mountPath: /host{{ $stateDir }}
              readOnly: true
            {{- end }}
            {{- if $agent.toolsDir }}
            - name: tools
              mountPath: /opt/lifeboat/tools
              readOnly: true
            {{- else if $agent.hostTools.install }}
            - name: host-tools
              mountPath: {{ $toolsRoot }}
              readOnly: true
            {{- end }}
            {{- range $index, $directory := $agent.directories }}
            - name: directory-{{ $index }}
              mountPath: {{ include "lifeboat.agent.directory" (list $ $directory) }}
              {{- if $directory.hostPath }}
              # A file system that is mounted there later on is seen too.
              mountPropagation: HostToContainer
              {{- end }}
            {{- end }}
            {{- with $agent.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- range $index, $path := $hostDirectories }}
        - name: host-{{ $index }}
          hostPath: {path: {{ $path | quote }}, type: Directory}
        {{- end }}
        {{- with $agent.host.kubeletConfig }}
        - name: kubelet-config
          hostPath: {path: {{ . | quote }}, type: File}
        {{- end }}
        - name: state
          hostPath: {path: {{ $agent.stateDir | quote }}, type: DirectoryOrCreate}
        {{- with $agent.toolsDir }}
        - name: tools
          hostPath: {path: {{ . | quote }}, type: Directory}
        {{- end }}
        {{- if $agent.hostTools.install }}
        - name: host-tools
          hostPath: {path: {{ $agent.hostTools.directory | quote }}, type: DirectoryOrCreate}
        {{- end }}
        {{- range $index, $directory := $agent.directories }}
        - name: directory-{{ $index }}
          {{- if .hostPath }}
          hostPath: {path: {{ .hostPath | quote }}, type: Directory}
          {{- else }}
          nfs: {server: {{ .nfs.server | quote }}, path: {{ .nfs.path | quote }}}
          {{- end }}
        {{- end }}
        {{- with $agent.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
