package xds

import (
	"context"
	"time"
)

// AliveWithin is Alive with another patience.
func (s *Server) AliveWithin(ctx context.Context, within time.Duration) error {
	return s.alive(ctx, within)
}
