// Package install groups the end-to-end tests of the ways in which users install and upgrade
// Firebreak.
//
//	packaged     the packages, the container image and the Node.js example
//	guide        the shell blocks of docs/guides and docs/runbooks
//	hosts        the Debian package on hosts with real systemd, Docker and nginx
//	kubecluster  the manifests of deploy/kubernetes on a real cluster
//	upgrade      this program together with the previous release
package install
