# This CronJob is only a template for 'kubectl create job'. So only a person starts init, and never a
# restart, a lost volume or a GitOps tool. init takes the CA from the Secret firebreak-init, and creates none.
#
# The pod runs a global node and a router, both named init, until the permanent pods have joined.
# If it fails, 'kubectl -n firebreak describe pod firebreak-init' says why.
# If the CA is about an hour old or more, the fleet counts as rebuilt: run 'firebreak global finish-rebuild'.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: firebreak-init
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels:
            app.kubernetes.io/name: firebreak-init
            sidecar.istio.io/inject: "false" # Firebreak has its own mutual TLS
          annotations:
            cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
            kubectl.kubernetes.io/default-container: global
            linkerd.io/inject: disabled
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 990
            runAsGroup: 990
            fsGroup: 990
            seccompProfile: {type: RuntimeDefault}
          initContainers:
          - name: init
            image: firebreak
            args: [init, --authority=/etc/firebreak/authority, --name=init, --dir=/var/lib/firebreak/state]
            env:
            - {name: XDG_CONFIG_HOME, value: /var/lib/firebreak}
            - {name: SQLITE_TMPDIR, value: /var/lib/firebreak}
            resources:
              requests: {cpu: 10m, memory: 128Mi}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - {name: state, mountPath: /var/lib/firebreak}
            - {name: authority, mountPath: /etc/firebreak/authority, readOnly: true}
          containers:
          - name: global
            image: firebreak
            args: [run, --role=global, --config=/var/lib/firebreak/state/global.toml]
            env:
            - {name: XDG_CONFIG_HOME, value: /var/lib/firebreak}
            - {name: SQLITE_TMPDIR, value: /var/lib/firebreak}
            resources:
              requests: {cpu: 10m, memory: 128Mi}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - {name: state, mountPath: /var/lib/firebreak}
          - name: router
            image: firebreak
            args: [run, --role=router, --config=/var/lib/firebreak/state/router.toml]
            env:
            - {name: XDG_CONFIG_HOME, value: /var/lib/firebreak}
            - {name: SQLITE_TMPDIR, value: /var/lib/firebreak}
            resources:
              requests: {cpu: 10m, memory: 128Mi}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - {name: state, mountPath: /var/lib/firebreak}
          volumes:
          - name: authority
            secret: {secretName: firebreak-init, defaultMode: 0440}
          - name: state
            emptyDir: {medium: Memory} # has the issuing key, and the key of the operator admin-init
