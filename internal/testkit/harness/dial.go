package harness

import (
	"net/http"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// HTTPClient returns a client that makes a new connection from the host for each request.
func (h *Host) HTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
}

// DialNode returns a client of the region node's socket, which works until the test ends. After a
// restart of the node, a call waits for the new connection and is then sent once.
func (h *Host) DialNode(t testing.TB) regionv1.RegionServiceClient {
	t.Helper()
	conn, err := rpc.DialSocket(h.Socket(), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	Check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return regionv1.NewRegionServiceClient(conn)
}
