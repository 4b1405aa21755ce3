apiVersion: v1
kind: Service
metadata:
  {{- include "treekeeper.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "treekeeper.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 80, targetPort: http}
