# Runs the daemon with two replicas, one of which is the leader. See README.md for the objects that it requires.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: treekeeper
  labels: {app.kubernetes.io/name: treekeeper}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: treekeeper}
  template:
    metadata:
      labels: {app.kubernetes.io/name: treekeeper}
    spec:
      automountServiceAccountToken: false
      # A Service named treekeeper would set TREEKEEPER_PORT and other variables that are not configuration keys.
      enableServiceLinks: false
      # Allows an in-flight transaction to finish.
      terminationGracePeriodSeconds: 20
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: treekeeper
          image: treekeeper
          args: [serve]
          envFrom:
            - configMapRef: {name: treekeeper}
          env:
            - {name: TREEKEEPER_SERVE_LISTEN, value: "0.0.0.0:7070"}
            - {name: TREEKEEPER_SERVE_TOKENS, value: /run/secrets/treekeeper/tokens}
            - {name: TREEKEEPER_SERVE_ALLOW_PLAINTEXT, value: "true"}
            - {name: TREEKEEPER_SERVE_HOSTS, value: '["treekeeper.example.com"]'}
          ports:
            - {name: http, containerPort: 7070}
          livenessProbe:
            httpGet: {path: /livez, port: http}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/treekeeper}
            - {name: ssh, mountPath: /var/lib/treekeeper/.ssh, readOnly: true}
            - {name: tokens, mountPath: /run/secrets/treekeeper, readOnly: true}
      volumes:
        # The git mirror, which is fetched again if it is lost.
        - name: state
          emptyDir: {}
        - name: ssh
          secret: {secretName: treekeeper-ssh, defaultMode: 0440}
        - name: tokens
          secret: {secretName: treekeeper-tokens, defaultMode: 0440}
---
apiVersion: v1
kind: Service
metadata:
  name: treekeeper
  labels: {app.kubernetes.io/name: treekeeper}
spec:
  selector: {app.kubernetes.io/name: treekeeper}
  ports:
    - {name: http, port: 80, targetPort: http}
