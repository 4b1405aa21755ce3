{{- if .Values.ingress.enabled }}
{{- $ingress := .Values.ingress }}
{{- $prefix := trimSuffix "/" $ingress.path }}
{{- $rewrites := and $prefix $ingress.nginxRewrite }}
{{- $annotations := deepCopy $ingress.annotations }}
{{- if $rewrites }}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/use-regex" "true" }}
{{- $_ = set $annotations "nginx.ingress.kubernetes.io/rewrite-target" "/$2" }}
{{- $_ = set $annotations "nginx.ingress.kubernetes.io/x-forwarded-prefix" $prefix }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "treekeeper.metadata" . | nindent 2 }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - hosts: [{{ quote $ingress.host }}]
      secretName: {{ quote . }}
  {{- end }}
  rules:
    - host: {{ quote $ingress.host }}
      http:
        paths:
          {{- if $rewrites }}
          - path: {{ printf "%s(/|$)(.*)" $prefix | quote }}
            pathType: ImplementationSpecific
          {{- else }}
          - path: {{ default "/" $prefix | quote }}
            pathType: Prefix
          {{- end }}
            backend:
              service:
                name: {{ include "treekeeper.name" . }}
                port: {name: http}
{{- end }}
