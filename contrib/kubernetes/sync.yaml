# Syncs once a minute, without a daemon. See README.md for the objects that it requires.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: treekeeper-sync
  labels: {app.kubernetes.io/name: treekeeper-sync}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      # A Job fails during a pause, and must not outlast it as an alarm.
      ttlSecondsAfterFinished: 600
      template:
        metadata:
          labels: {app.kubernetes.io/name: treekeeper-sync}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          # A Service named treekeeper would set TREEKEEPER_PORT and other variables that are not configuration keys.
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: treekeeper
              image: treekeeper
              args: [sync]
              envFrom:
                - configMapRef: {name: treekeeper}
              env:
                - {name: TREEKEEPER_LOCK_WAIT, value: 30s}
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
          volumes:
            - name: state
              persistentVolumeClaim: {claimName: treekeeper-sync}
            - name: ssh
              secret: {secretName: treekeeper-ssh, defaultMode: 0440}
---
# Holds the mirror, and the last generation of the cluster, by which a run notices a restore of ZooKeeper.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: treekeeper-sync
  labels: {app.kubernetes.io/name: treekeeper-sync}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
