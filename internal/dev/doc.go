// Package dev groups what the program ships for `firebreak dev` and `firebreak bench`. Tests and
// internal/lab use these packages too. Code that the program does not need belongs in internal/lab or
// internal/testkit.
//
//	session    one run of `firebreak dev`: starts a fleet, loads it, breaks it and checks it
//	devfleet   what real and simulated fleets share: the plan, the truth and the checks
//	real       runs a fleet on this machine, with real sockets, certificates and databases
//	realproxy  runs HAProxy, nginx, Envoy, Caddy or Traefik in front of such a fleet
//	load       generates machines, their changes and users' requests
//	fault      injects and heals faults, and measures how far each one spread
//	verify     judges a fleet's answers, and measures how fast writes spread
//	rehearsal  upgrades a fleet node by node, and rolls it back
//	benchload  `firebreak bench`: sends load to a running fleet at a fixed rate
//	loopback   picks loopback addresses that no other process uses
package dev
