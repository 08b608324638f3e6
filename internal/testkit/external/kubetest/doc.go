//go:build integration

// Package kubetest runs a real Kubernetes cluster of one node for a test. [API] is the control plane
// alone. [Full] adds kubelet, containerd, kube-proxy and CoreDNS, and runs pods. Both need root.
//
// A cluster has its own user, process, mount, network, IPC, UTS and control group namespaces, so
// several can run at once. Its root is an unprivileged user of this machine. The kernel therefore
// refuses its writes to control groups and to the machine's sysctls, which the cluster checks before
// it starts anything. The price is that pods have no resource limits.
//
// The cluster's files are in memory, and its process 1 exits with the test process. So the kernel
// removes everything, however the test ends.
//
// The node and the hosts of [Cluster.AddHost] share a bridge, and have no default route:
//
//	10.77.0.0/24    the node, which is 10.77.0.1, and the hosts
//	10.244.0.0/24   pods; a host sees their connections come from the node
//	10.96.0.0/24    Services; hosts have no route there
//	10.78.0.0/24    load balancers; see [Cluster.Balance]
//
// The default storage class has 40 volumes for claims with ReadWriteOnce. None is used twice.
package kubetest
