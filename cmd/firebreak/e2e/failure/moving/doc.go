// Package moving tests that a fleet follows hosts whose addresses change. Each host is a network
// namespace with real processes. It needs root, and runs in make test-integration.
package moving
