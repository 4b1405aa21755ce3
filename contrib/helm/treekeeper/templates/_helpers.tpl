{{/* The name of every object; a Service's name has at most 63 characters. */}}
{{- define "treekeeper.name" -}}
{{- $name := contains "treekeeper" .Release.Name | ternary .Release.Name (printf "%s-treekeeper" .Release.Name) -}}
{{- $name | trunc 63 | trimSuffix "-" -}}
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
{{- concat $hosts .Values.hosts | toJson -}}
{{- end }}
