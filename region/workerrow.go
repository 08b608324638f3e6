package region

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/table"
)

// workerRow writes the node's locality and gateway address into the row of its worker, and erases an
// outdated goodbye there.
type workerRow struct {
	locality string
	gateway  func() string // returns the address for routers; empty while the node is no gateway
	standby  bool          // the row is the only record of a takeover, so a start does not clear its gateway address
	ledger   *ledger.Ledger
	failed   func() error // returns an error if the database has failed for good
	seed     uint64       // for the pauses between attempts
	log      *slog.Logger

	steppedDown atomic.Bool   // the standby has stepped down since its start
	joinedIn    atomic.Uint64 // the boot of this start, once the node has caught up with its region
}

// write repeats the write until it succeeds or ctx ends. It returns an error only if the
// database has failed for good.
func (r *workerRow) write(ctx context.Context) error {
	const what = "write the worker's row"
	pause := backoff.New(backoff.Config{Base: time.Second, Max: 30 * time.Second}, r.seed)
	for {
		_, err := r.ledger.SetWorker(ctx, r.update)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if failed := r.failed(); failed != nil {
			return fmt.Errorf("%s: %w", what, failed)
		}
		r.log.Warn("local write failed; retrying", "what", what, "err", err)
		if backoff.Wait(ctx, pause.Next()) != nil {
			return nil
		}
	}
}

func (r *workerRow) update(w *table.Worker) {
	w.Locality = r.locality
	if w.Goodbye().Start < r.joinedIn.Load() {
		w.SetGoodbye(table.Goodbye{})
	}
	if address := r.gateway(); address != "" || !r.standby || r.steppedDown.Load() {
		w.Gateway = address
	}
}
