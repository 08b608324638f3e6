package router

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

func TestAnHTTPPortInUseIsAnError(t *testing.T) {
	held, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	_, err = New(t.Context(), Config{
		Fleet: "acme", Node: "r1", Data: t.TempDir(), GRPC: "127.0.0.1:0", HTTP: held.Addr().String(),
		Identity: certtest.New(t, "acme").Source(identity.ID{Role: identity.Router, Name: "r1"}),
	})
	if !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("got %v", err)
	}
}
