{{/*
The name of every object. A Service's name has at most 63 characters, begins with a letter and has no dots.
A release name that breaks these rules gets a hash, which keeps prod.eu apart from prod-eu.
*/}}
{{- define "treekeeper.name" -}}
{{- $name := contains "treekeeper" .Release.Name | ternary .Release.Name (printf "%s-treekeeper" .Release.Name) -}}
{{- if regexMatch "^[a-z][a-z0-9-]*$" $name -}}
{{- $name | trunc 63 | trimSuffix "-" -}}
{{- else -}}
{{- printf "treekeeper-%s-%s" (.Release.Name | replace "." "-" | trunc 43) (sha256sum .Release.Name | trunc 8) -}}
{{- end -}}
{{- end }}

{{/* A StatefulSet with a name of over 52 characters cannot create pods, since their revision label is too long. */}}
{{- define "treekeeper.statefulSetName" -}}
{{- $name := include "treekeeper.name" . -}}
{{- gt (len $name) 52 | ternary (printf "%s-%s" (trunc 43 $name) (sha256sum $name | trunc 8)) $name -}}
{{- end }}

{{- define "treekeeper.selector" -}}
app.kubernetes.io/name: treekeeper
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "treekeeper.metadata" -}}
name: {{ include "treekeeper.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "treekeeper.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The daemon refuses requests for other host names. */}}
{{- define "treekeeper.hosts" -}}
{{- $name := include "treekeeper.name" . -}}
{{- $qualified := printf "%s.%s" $name .Release.Namespace -}}
{{- $hosts := list $name $qualified (printf "%s.svc" $qualified) (printf "%s.svc.cluster.local" $qualified) -}}
{{- if .Values.ingress.enabled }}{{ $hosts = append $hosts .Values.ingress.host }}{{ end -}}
{{- concat $hosts (.Values.hosts | default list) | compact | toJson -}}
{{- end }}

{{- define "treekeeper.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ required "set image.tag or image.digest" .tag }}{{ end }}
{{- end -}}
{{- end }}

{{/* `helm upgrade --reuse-values` skips values.yaml, and a release of chart 0.1.0 does not have this value. */}}
{{- define "treekeeper.podSecurityContext" -}}
{{- if hasKey .Values "podSecurityContext" -}}
{{- toYaml .Values.podSecurityContext -}}
{{- else -}}
{runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
{{- end -}}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "treekeeper.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- $account.name | default ($account.create | default false | ternary (include "treekeeper.name" .) "") -}}
{{- end }}

{{/* The variables that the chart sets, as a map. */}}
{{- define "treekeeper.environment" -}}
HOME: /var/lib/treekeeper
# The image sets one mirror, but clusters with different repositories need one each, below the state directory.
TREEKEEPER_GIT_MIRROR: ""
XDG_STATE_HOME: /var/lib
TREEKEEPER_SERVE_LISTEN: "0.0.0.0:7070"
TREEKEEPER_SERVE_TOKENS: /run/secrets/treekeeper/tokens
TREEKEEPER_SERVE_ALLOW_PLAINTEXT: "true"
TREEKEEPER_SERVE_HOSTS: {{ include "treekeeper.hosts" . | quote }}
{{- with trimSuffix "/" .Values.ingress.path }}
TREEKEEPER_SERVE_BASE_PATH: {{ quote . }}
{{- end }}
{{- if .Values.secrets.webhook }}
TREEKEEPER_WEBHOOK_SECRET: '{ file = "/run/secrets/webhook/secret" }'
{{- end }}
{{- if .Values.secrets.gitHttps }}
# The helper only answers `get`, because the file is read-only.
GIT_CONFIG_COUNT: "1"
GIT_CONFIG_KEY_0: credential.helper
GIT_CONFIG_VALUE_0: '!f() { test "$1" != get || git credential-store --file=/run/secrets/git/credentials get; }; f'
{{- end }}
{{- end }}
