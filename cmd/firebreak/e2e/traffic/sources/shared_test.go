//go:build integration

package sources

import (
	"fmt"
	"net"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// All tests of this package share one network, so a later one may get the port of an earlier one's container.
func TestAPodmanThatHasEndedForwardsNoPort(t *testing.T) {
	w := newWorld(t)
	port := fmt.Sprint(w.port())
	t.Run("publish it", func(t *testing.T) {
		podmantest.StartHere(t).Docker("run", "-d", "-p", port+":8080", podmantest.Image)
	})
	address := net.JoinHostPort(loopback.Host(), port)
	listener, err := net.Listen("tcp", address)
	w.must(err)
	defer listener.Close()
	conn, err := net.DialTimeout("tcp", address, harness.Patience)
	w.must(err)
	conn.Close()
}
