apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "treekeeper.metadata" . | nindent 2 }}
data:
  {{- dict "treekeeper.toml" .Values.config | toYaml | nindent 2 }}
