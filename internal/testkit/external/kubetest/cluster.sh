# The steps of a cluster's life. Each runs inside the cluster's namespaces: bash -c THIS cluster STEP [ARG...]
set -euo pipefail
S=/run/lab NODE=10.77.0.1
export HOME=$S/home KUBECONFIG=$S/kubeconfig PATH=$S/tools/conda/bin:$S/tools/deb/usr/bin:/usr/sbin:/usr/bin:/sbin:/bin

die() { echo "$*" >&2; exit 1; }
await() {
  local end=$((SECONDS + 300))
  until "$@" &>/dev/null; do
    ((SECONDS < end)) || die "gave up on: $*"$'\n'"$(tail -n 5 log/*.log)"
    sleep 0.5
  done
}
start() { GOGC=400 setsid "$@" </dev/null &>>"log/$1.log" & echo $! >"$1.pid"; }
api() { curl -fsS -m 5 --cacert api.crt -H "Authorization: Bearer $(<token)" "https://$NODE:6443$1"; }

# init is process 1. It starts in the directory of the tools, and ends when its standard input closes.
init() {
  for file in /proc/sys/vm/overcommit_memory /proc/sys/kernel/panic $(find /sys/fs/cgroup -maxdepth 2 -name cgroup.procs); do
    [ ! -w "$file" ] || die "$file is writable, so the cluster would not be isolated"
  done
  umask 022
  mount -t tmpfs tmpfs /run
  mkdir -p $S/{tools,home,lib,log,tmp,cni,plugins}
  mount --no-canonicalize --bind . $S/tools
  cd $S
  mount --bind lib /var/lib
  mount --bind log /var/log
  mount --bind tmp /tmp
  echo "nameserver 127.0.0.1" >resolv.conf
  if [ -e /etc/resolv.conf ]; then mount --bind resolv.conf /etc/resolv.conf; fi
  mount --make-rshared /
  hostname node-1
  echo isolated
  cat >/dev/null
  exit
}

stop() {
  kill -KILL "$(<"$1.pid")"
  await test ! -e "/proc/$(<"$1.pid")"
}

start_api() {
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $NODE --bind-address $NODE \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --service-account-issuer https://kubernetes.default.svc --service-cluster-ip-range 10.96.0.0/24 \
    --kubelet-preferred-address-types InternalIP
  await api /readyz
  # Tests freeze the controllers for minutes. With the default grace period, they would then take the node for dead.
  start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt \
    --node-monitor-grace-period 1h \
    --service-account-private-key-file accounts.key --flex-volume-plugin-dir $S/plugins --controllers "$(<controllers)"
  if [ "$(<controllers)" = "*" ]; then start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0; fi
}

# In a real cluster, the controllers exit when they cannot renew their lease. If they ran on, their
# stale caches would make them take the node for dead, and all its pods for not ready.
kill_api() {
  stop kube-apiserver
  stop kube-controller-manager
  if [ -e kube-scheduler.pid ]; then stop kube-scheduler; fi
}

control_plane() { # CONTROLLERS
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 7 -subj /CN=lab -keyout api.key -out api.crt \
    -addext "subjectAltName=IP:$NODE,IP:10.96.0.1,IP:127.0.0.1,DNS:kubernetes.default.svc"
  openssl ecparam -name prime256v1 -genkey -noout -out accounts.key
  openssl rand -hex 16 >token
  echo "$(<token),admin,admin,system:masters" >tokens.csv
  cat >kubeconfig <<END
---
{apiVersion: v1, kind: Config, current-context: lab, contexts: [{name: lab, context: {cluster: lab, user: admin}}],
 clusters: [{name: lab, cluster: {server: "https://$NODE:6443", certificate-authority: api.crt}}],
 users: [{name: admin, user: {token: "$(<token)"}}]}
END
  start etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
  echo "$1" >controllers
  start_api
  await api /api/v1/namespaces/default/serviceaccounts/default
}

runtime() {
  cat >cni/10-lab.conflist <<END
{"cniVersion": "1.0.0", "name": "lab", "plugins": [
 {"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "ipMasq": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}},
 {"type": "portmap", "capabilities": {"portMappings": true}}]}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "$S/cni"
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
maxPods: 200
clusterDNS: [$NODE]
resolvConf: $S/resolv.conf
clusterDomain: cluster.local
localStorageCapacityIsolation: false
evictionHard: {memory.available: "0%"}
imageGCHighThresholdPercent: 100
volumePluginDir: $S/plugins
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END
  cat >Corefile <<END
cluster.local example.net {
  k8s_external example.net
  kubernetes cluster.local {
    kubeconfig $S/kubeconfig lab
  }
}
END
  start coredns -conf Corefile
  start containerd -c containerd.toml
  await ctr version
}

# volumes prints the default storage class and its volumes. Kubelet applies fsGroup to the type
# local, as to a cloud's disk, but not to hostPath.
volumes() {
  cat <<END
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner,
 metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}
END
  for name in volume-{1..40}; do
    mkdir -p volumes/$name
    cat <<END
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $name}, spec: {
 storageClassName: local, capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce], local: {path: $S/volumes/$name},
 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
END
  done
}

# node returns once a pod has answered through a Service.
node() {
  start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $NODE
  volumes | kubectl create --validate=false -f -
  await api /api/v1/nodes/node-1
  start kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/24 --oom-score-adj 0 \
    --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
  kubectl run first --image localhost/pause:1 --port 80 --expose \
    --overrides '{"spec": {"terminationGracePeriodSeconds": 1}}' --command -- httpd -f -h /etc
  await curl -fsS -m 1 "http://$(kubectl get service first -o 'jsonpath={.spec.clusterIP}')/hostname"
  kubectl delete pod/first service/first --wait=false
}

[ "$1" = init ] || { cd $S; umask 022; }
"$@"
