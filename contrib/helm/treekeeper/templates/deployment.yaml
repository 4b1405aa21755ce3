{{- $secrets := .Values.secrets -}}
{{- /* Server-side apply refuses two variables with the same name, so those in `env` replace the chart's own. */ -}}
{{- $overridden := dict -}}
{{- range .Values.env }}{{ $_ := set $overridden .name true }}{{ end -}}
{{- $hasTmp := false -}}
{{- range .Values.extraVolumeMounts }}{{ if eq .mountPath "/tmp" }}{{ $hasTmp = true }}{{ end }}{{ end -}}
{{- /* `helm upgrade --reuse-values` skips values.yaml, so these values need their defaults here too. */ -}}
{{- $persistence := .Values.persistence | default dict -}}
apiVersion: apps/v1
{{- if $persistence.enabled }}
kind: StatefulSet
metadata:
  {{- set (include "treekeeper.metadata" . | fromYaml) "name" (include "treekeeper.statefulSetName" .) | toYaml | nindent 2 }}
spec:
  serviceName: {{ include "treekeeper.name" . }}
  # A pod is not ready while ZooKeeper is down, which must not keep the others from starting.
  podManagementPolicy: Parallel
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $persistence.size | default "1Gi" | quote }}}
{{- else }}
kind: Deployment
metadata:
  {{- include "treekeeper.metadata" . | nindent 2 }}
spec:
{{- end }}
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "treekeeper.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "treekeeper.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        # Changing the configuration replaces the pods.
        checksum/config: {{ include "treekeeper.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- with include "treekeeper.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      # The API server fills in this alias otherwise. It would survive a rollback, and name an account that is gone.
      serviceAccount: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: {{ (.Values.serviceAccount).automountToken | default false }}
      # A Service named treekeeper would set TREEKEEPER_PORT and other variables that are not configuration keys.
      enableServiceLinks: false
      # Allows an in-flight transaction to finish.
      terminationGracePeriodSeconds: 20
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      securityContext:
        {{- include "treekeeper.podSecurityContext" . | nindent 8 }}
      {{- range $key := list "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" }}
      {{- with get $.Values $key }}
      {{- dict $key . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: treekeeper
          image: {{ include "treekeeper.image" . | quote }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: [serve]
          env:
            {{- range $name, $value := include "treekeeper.environment" . | fromYaml }}
            {{- if not (hasKey $overridden $name) }}
            - {name: {{ $name }}, value: {{ quote $value }}}
            {{- end }}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: http, containerPort: 7070}
          livenessProbe:
            httpGet: {path: /livez, port: http}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/treekeeper}
            {{- if not $hasTmp }}
            - {name: tmp, mountPath: /tmp}
            {{- end }}
            - {name: config, mountPath: /etc/treekeeper, readOnly: true}
            - {name: tokens, mountPath: /run/secrets/treekeeper, readOnly: true}
            {{- if $secrets.webhook }}
            - {name: webhook, mountPath: /run/secrets/webhook, readOnly: true}
            {{- end }}
            {{- if $secrets.gitSsh }}
            - {name: ssh, mountPath: /var/lib/treekeeper/.ssh, readOnly: true}
            {{- end }}
            {{- if $secrets.gitHttps }}
            - {name: git, mountPath: /run/secrets/git, readOnly: true}
            {{- end }}
            {{- range $index, $name := $secrets.extra }}
            - {name: extra-{{ $index }}, mountPath: /run/secrets/extra/{{ $name }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if not $persistence.enabled }}
        # The mirror is fetched again after a pod is replaced.
        - name: state
          emptyDir: {}
        {{- end }}
        {{- if not $hasTmp }}
        - name: tmp
          emptyDir: {}
        {{- end }}
        - name: config
          configMap: {name: {{ include "treekeeper.name" . }}}
        - name: tokens
          secret: {secretName: {{ quote $secrets.tokens }}, defaultMode: 0440}
        {{- with $secrets.webhook }}
        - name: webhook
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $secrets.gitSsh }}
        - name: ssh
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $secrets.gitHttps }}
        - name: git
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- range $index, $name := $secrets.extra }}
        - name: extra-{{ $index }}
          secret: {secretName: {{ quote $name }}, defaultMode: 0440}
        {{- end }}
        {{- range .Values.extraVolumes }}
        {{- /* Kubernetes makes a Secret readable by everyone unless it has a mode; 288 is 0440. */}}
        {{- $volume := deepCopy . }}
        {{- range $source := list $volume.secret $volume.projected }}
        {{- if and $source (not (hasKey $source "defaultMode")) }}{{ $_ := set $source "defaultMode" 288 }}{{ end }}
        {{- end }}
        {{- list $volume | toYaml | nindent 8 }}
        {{- end }}
