{{- $secrets := .Values.secrets -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "treekeeper.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "treekeeper.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "treekeeper.selector" . | nindent 8 }}
      annotations:
        # Changing the configuration replaces the pods.
        checksum/config: {{ sha256sum .Values.config | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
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
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: treekeeper
          image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: [serve]
          env:
            - {name: TREEKEEPER_SERVE_LISTEN, value: "0.0.0.0:7070"}
            - {name: TREEKEEPER_SERVE_TOKENS, value: /run/secrets/treekeeper/tokens}
            - {name: TREEKEEPER_SERVE_ALLOW_PLAINTEXT, value: "true"}
            - {name: TREEKEEPER_SERVE_HOSTS, value: {{ include "treekeeper.hosts" . | quote }}}
            {{- with trimSuffix "/" .Values.ingress.path }}
            - {name: TREEKEEPER_SERVE_BASE_PATH, value: {{ quote . }}}
            {{- end }}
            {{- with $secrets.webhook }}
            # Not a file: a mounted Secret is readable by its group, which treekeeper warns about.
            - {name: TREEKEEPER_WEBHOOK_SECRET, value: '{ env = "WEBHOOK_SECRET" }'}
            - name: WEBHOOK_SECRET
              valueFrom:
                secretKeyRef: {name: {{ quote . }}, key: secret}
            {{- end }}
            {{- if $secrets.gitHttps }}
            # The helper only answers `get`, because the file is read-only.
            - {name: GIT_CONFIG_COUNT, value: "1"}
            - {name: GIT_CONFIG_KEY_0, value: credential.helper}
            - name: GIT_CONFIG_VALUE_0
              value: '!f() { test "$1" != get || git credential-store --file=/run/secrets/git/credentials get; }; f'
            {{- end }}
            {{- with .Values.env }}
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
            - {name: config, mountPath: /etc/treekeeper, readOnly: true}
            - {name: tokens, mountPath: /run/secrets/treekeeper, readOnly: true}
            {{- if $secrets.gitSsh }}
            - {name: ssh, mountPath: /var/lib/treekeeper/.ssh, readOnly: true}
            {{- end }}
            {{- if $secrets.gitHttps }}
            - {name: git, mountPath: /run/secrets/git, readOnly: true}
            {{- end }}
            {{- range $index, $name := $secrets.extra }}
            - {name: extra-{{ $index }}, mountPath: /run/secrets/extra/{{ $name }}, readOnly: true}
            {{- end }}
      volumes:
        # The mirror is fetched again after a pod is replaced.
        - name: state
          emptyDir: {}
        - name: config
          configMap: {name: {{ include "treekeeper.name" . }}}
        - name: tokens
          secret: {secretName: {{ quote $secrets.tokens }}, defaultMode: 0440}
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
