// Package setup groups the procedures that act on the host where the command runs: its files, its
// systemd units, its proxy and its sources.
//
//	installation  where each role's files are, what a new configuration says, and how a role is started
//	bootstrap     creates the first host of a fleet: `firebreak init`
//	join          adds the roles of this host to a fleet, and removes them again
//	proxywiring   connects the proxy on this host to its edge
//	workersource  opens the sources that the worker daemon's configuration turns on
//	exposure      tells the host's firewall which ports of containers to close
//	configcheck   checks a configuration file, and the files that it names
//	reboot        takes traffic from this host's machines at shutdown and at boot
//	clone         keeps a copy of a host's disk from acting as the original
package setup
