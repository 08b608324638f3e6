// Package external groups the helpers that run other projects' real software for a test. Package
// internal/dev/realproxy runs the proxies, because `firebreak dev` needs them too.
//
//	hashitest   agents of Consul and Nomad
//	podmantest  Podman, driven with Docker's client
//	kubetest    a Kubernetes cluster of one node
//	hosttest    Debian hosts with their own systemd and Docker
//	s3test      an S3 server, behind a proxy that can fail
package external
