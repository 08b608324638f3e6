package run

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

// probePort is the listener of the key probes. Only one goroutine may call open and close.
type probePort struct {
	adminport.Probes
	stop    context.CancelFunc // nil until the port is open
	serving sync.WaitGroup
}

// open serves the port until close is called. It does nothing if address is empty or the port is open.
func (p *probePort) open(address string, log *slog.Logger) error {
	if address == "" || p.stop != nil {
		return nil
	}
	server, err := p.Listen(address, log)
	if err != nil {
		return fmt.Errorf("%w: change the key 'probes'", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.serving.Go(func() {
		if err := server.Run(ctx); err != nil && ctx.Err() == nil {
			log.Error("the port for probes has failed", "err", err)
		}
	})
	return nil
}

func (p *probePort) close() {
	if p.stop != nil {
		p.stop()
		p.serving.Wait()
	}
}
