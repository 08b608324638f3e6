// Package deadlock tests that a row which hangs every proxy that loads it stays in its region, and that
// the proxies there recover without a person. Nodes, routers and proxies are real processes.
package deadlock
