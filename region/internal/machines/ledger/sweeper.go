package ledger

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// These constants pace the removal of ended machines.
const (
	removalInterval     = time.Second
	removalSlowInterval = 10 * time.Second // longest pause, while a node of the region is unreachable
	removalTimeout      = 5 * time.Second  // limit for one round, including the questions to peers
)

// Sweeper runs a Remover periodically.
type Sweeper struct {
	remover     *Remover
	log         *slog.Logger
	removedRows prometheus.Counter
	waitingRows prometheus.Gauge
}

// NewSweeper returns a sweeper. Call Run to start it.
func NewSweeper(remover *Remover, log *slog.Logger, reg prometheus.Registerer) *Sweeper {
	return &Sweeper{
		remover: remover,
		log:     log,
		removedRows: promauto.With(reg).NewCounter(prometheus.CounterOpts{
			Name: "firebreak_region_settled_total",
			Help: "Rows of withdrawn or destroyed machines that were deleted.",
		}),
		waitingRows: promauto.With(reg).NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_region_unsettled",
			Help: "Rows of withdrawn or destroyed machines that cannot be deleted while a node is down. Start that node, or evict it.",
		}),
	}
}

// Run deletes the rows of ended machines once every live node has
// received the end.
func (s *Sweeper) Run(ctx context.Context) error {
	pause := removalInterval
	for wait := pause; backoff.Wait(ctx, wait) == nil; {
		round, cancel := context.WithTimeout(ctx, removalTimeout)
		removed, waiting, err := s.remover.RemoveEnded(round)
		cancel()
		if err != nil {
			s.log.Debug("cannot delete the rows of withdrawn or destroyed machines yet", "waiting", waiting, "err", err)
		}
		s.removedRows.Add(float64(removed))
		s.waitingRows.Set(float64(waiting))
		pause = min(2*pause, removalSlowInterval)
		if waiting == 0 || removed > 0 {
			pause = removalInterval
		}
		wait = pause
		if removed+waiting == 0 {
			wait = beat.Until(pause)
		}
	}
	return nil
}
