//go:build integration

package gossip

import "testing"

// Containers often lack IPv6.
func TestARawSocketDeliversPacketsOverIPv6(t *testing.T) { deliverPackets(t, "::1") }
