package grpcapi

import (
	"errors"
	"io/fs"
	"net/netip"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// admitAgain is how long a call of Admit lasts. The edge then calls again, perhaps from another address.
const admitAgain = time.Minute

// Admit implements the service.
func (s *Server) Admit(_ *regionv1.AdmitRequest, stream regionv1.RegionService_AdmitServer) error {
	from, err := netip.ParseAddr(rpc.PeerIP(stream.Context()))
	if err == nil {
		err = s.Firewall.Ask("edge", from.Unmap().WithZone("").String())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return status.Errorf(codes.Unavailable, "the host's firewall has not admitted this edge: %v", err)
	}
	_ = backoff.Wait(stream.Context(), admitAgain) // either end is a reason to call again
	return nil
}
