package xds

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// userFiles is the content of the directories of certificates and settings at one time.
type userFiles struct {
	certificates *certdir.Set
	settings     *settings.Set
	gate         *settings.Gate
	news         int           // the version of what other edges have
	replaced     chan struct{} // closed once there is a newer one
}

// directories polls the user's files. Only last is safe for concurrent use.
type directories struct {
	certificates *certdir.Dir
	settings     *settings.Dir
	gate         *settings.Gate
	last         atomic.Pointer[userFiles]
}

func readDirectories(p backend.Proxy, copies []string, gate *settings.Gate) *directories {
	d := &directories{certificates: certdir.New(p.Certificates), settings: settings.New(p.Settings, p.Kind), gate: gate}
	d.certificates.Restore(copies, time.Now())
	d.last.Store(d.read())
	return d
}

func (d *directories) read() *userFiles {
	return &userFiles{d.certificates.Read(time.Now()), d.settings.Read(), d.gate, d.gate.Version(), make(chan struct{})}
}

func (d *directories) run(ctx context.Context) error {
	for backoff.Wait(ctx, beat.Until(time.Second)) == nil {
		last := d.last.Load()
		if next := d.read(); next.certificates != last.certificates || next.settings != last.settings || next.news != last.news {
			d.last.Store(next)
			close(last.replaced)
		}
	}
	return nil
}
