// Package kubecluster tests the manifests of deploy/kubernetes and their guides on a real cluster,
// with hosts beside it. Run it with make test-kubernetes.
//
// The tests take turns on one cluster. Each has its own fleet, and first deletes the namespaces
// of the test before it.
package kubecluster
