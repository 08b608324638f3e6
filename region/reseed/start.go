package reseed

import (
	"fmt"
	"log/slog"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// Start decides in which generation a node runs. The node calls Open, opens its database,
// calls Adopt, and then passes the Start to New. Not safe for concurrent use.
type Start struct {
	Generation gossip.Generation // final after Adopt

	dir              Dir
	log              *slog.Logger
	state            State // the last reseed; zero if there was none
	databaseOutdated bool  // the database has an older generation than the region
}

// Open performs the reseed that the last process scheduled, if any, and sets the generation
// of the node: that of the last reseed, unless the configured one is higher.
func Open(dir Dir, configured gossip.Generation, log *slog.Logger) (*Start, error) {
	state, err := dir.Apply()
	if err != nil {
		return nil, err
	}
	s := &Start{Generation: configured, dir: dir, log: log, state: state}
	if state == (State{}) {
		return s, nil
	}
	g, err := gossip.ParseGeneration(state.Generation)
	if err != nil {
		return nil, fmt.Errorf("read the state of the region's last restore (reseed): %w", err)
	}
	if !state.Settled {
		log.Info("the region was reseeded (restored from a backup)", "generation", g, "from", state.Copy)
	}
	if configured.Number > g.Number {
		s.state = State{}
	} else {
		s.Generation = g
	}
	return s, nil
}

// Recall raises the generation to that of a reseed which only a file outside the data directory records.
func (s *Start) Recall(g gossip.Generation) {
	if g.Number > s.Generation.Number {
		s.Generation = g
	}
}

// Unsettled reports whether the node starts in a reseed that has not finished.
func (s *Start) Unsettled() bool { return s.state != (State{}) && !s.state.Settled }

// Adopt makes the node use the generation of its database, even if the configuration
// differs, so that rows of an abandoned generation never reach the region. A database
// without a generation is new, a checkpoint, or was stored without one; it gets the
// generation of the node.
func (s *Start) Adopt(db *sqlite.DB) error {
	text, err := db.Generation()
	if err != nil {
		return err
	}
	now := s.Generation.String()
	if text == now {
		return nil
	}
	if text == "" || text == s.state.Former {
		if err := db.SetGeneration(now); err != nil || s.state.Former == "" {
			return err
		}
		s.state.Former = ""
		return s.dir.MarkGenerationStored(s.state)
	}
	g, err := gossip.ParseGeneration(text)
	if err != nil {
		return fmt.Errorf("read the generation of the database: %w", err)
	}
	if g.Number <= s.Generation.Number {
		s.log.Warn("the database is from a different generation than the region, for example from an old disk image: "+
			"peers refuse this node; run 'firebreak region reseed --join' to restart it with an empty database",
			"generation", g, "configured", s.Generation)
		s.databaseOutdated = true
	}
	s.Generation = g
	return nil
}
