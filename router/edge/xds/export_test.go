package xds

import (
	"context"
	"net/netip"
	"time"
)

// AliveWithin is Alive with another patience.
func (s *Server) AliveWithin(ctx context.Context, within time.Duration) error {
	return s.alive(ctx, within)
}

// OnCount replaces the catalog's Count. Call it before a client connects.
func (s *Server) OnCount(count func(app string, at netip.AddrPort, requests, errors uint64)) {
	s.tries.count = count
}
