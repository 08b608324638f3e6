package poolstream

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

const (
	maxCounts    = 10_000           // in one call
	reportWithin = 10 * time.Second // a proxy that has made no call for this time does not count
)

// ReportCounts implements [poolv1.PoolServiceServer].
func (s *Server) ReportCounts(_ context.Context, req *poolv1.ReportCountsRequest) (*poolv1.ReportCountsResponse, error) {
	addresses, err := checkCounts(req.GetCounts())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	for i, c := range req.GetCounts() {
		s.count(c.GetApp(), addresses[i], uint64(c.GetRequests()), uint64(c.GetErrors()))
	}
	s.reportedAt.Store(new(time.Now()))
	return &poolv1.ReportCountsResponse{}, nil
}

// checkCounts returns the address of each count, or an error about the first invalid count.
func checkCounts(counts []*poolv1.Count) ([]netip.AddrPort, error) {
	if len(counts) > maxCounts {
		return nil, fmt.Errorf("%d counts are over the limit of %d: send them in several calls", len(counts), maxCounts)
	}
	addresses := make([]netip.AddrPort, len(counts))
	for i, c := range counts {
		var err error
		if c.GetAddress() != "" {
			addresses[i], err = netip.ParseAddrPort(c.GetAddress())
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("counts[%d]: %q is not IP:port: send the address of the Endpoint", i, shorten(c.GetAddress()))
		case c.GetApp() == "":
			return nil, fmt.Errorf("counts[%d] has no app: send the app of the Pool", i)
		case c.GetErrors() > c.GetRequests():
			return nil, fmt.Errorf("counts[%d] has more errors than requests: count each error as a request too", i)
		}
	}
	return addresses, nil
}

// NotCounting returns "" while a proxy reports its counts. Otherwise it says so, with the remedy.
func (s *Server) NotCounting() string {
	if at := s.reportedAt.Load(); at != nil && time.Since(*at) < reportWithin {
		return ""
	}
	return "its client of pools reports no requests: let it call ReportCounts of pool.proto each second"
}
