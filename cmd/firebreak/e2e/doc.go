// Package e2e holds the tests that need every tier: a fleet of real nodes on loopback sockets with
// real certificates. This folder has the general ones, such as the README's demo and the path of one
// update. The others are grouped by subject:
//
//	traffic   requests through real proxies reach the right machines
//	failure   the fleet survives and reports crashes, lost disks and changed addresses
//	security  tokens, certificates, people's access and the threat model
//	clients   other programs read the fleet: a browser, PostgreSQL clients, Prometheus
//	install   the packages, the guides, real hosts, Kubernetes and upgrades
package e2e
