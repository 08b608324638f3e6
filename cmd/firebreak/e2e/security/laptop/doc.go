// Package laptop tests the access of people whose machines reach only one port of a fleet, the router's.
// It needs root, and runs in make test-integration.
package laptop
