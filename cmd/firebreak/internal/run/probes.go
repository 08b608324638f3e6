package run

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

// probePort is the listener of the key probes. Only one goroutine may call open and close.
type probePort struct {
	adminport.Probes
	stop func() // nil until the port is open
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
	p.stop = inBackground(context.Background(), func(ctx context.Context) {
		if err := server.Run(ctx); err != nil && ctx.Err() == nil {
			log.Error("the port for probes has failed", "err", err)
		}
	})
	return nil
}

func (p *probePort) close() {
	if p.stop != nil {
		p.stop()
	}
}
