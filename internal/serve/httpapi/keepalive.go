package httpapi

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// keepAliveInterval is the interval between keepalives of a stream. Many proxies cut
// off streams that are silent for longer, and the standard for server-sent
// events recommends this interval.
const keepAliveInterval = 15 * time.Second

// KeepAlive starts to send keepalives, until stop is called: a comment among
// server-sent events, a space among lines of JSON, which JSON parsers skip. It
// sends none before the first event, because the response may still become an
// error.
func (s *Stream) KeepAlive() (stop func()) {
	sign := []byte(" ")
	if s.events {
		sign = []byte(":\n\n")
	}
	ctx, cancel := context.WithCancel(context.Background())
	var sending sync.WaitGroup
	sending.Go(func() {
		for backoff.Wait(ctx, keepAliveInterval) == nil {
			s.mu.Lock()
			if s.begun {
				s.write(sign)
			}
			s.mu.Unlock()
		}
	})
	return func() {
		cancel()
		sending.Wait()
	}
}
