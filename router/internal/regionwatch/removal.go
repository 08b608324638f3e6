package regionwatch

import (
	"maps"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// NoteRemoval takes a region's directory.Entry.Removal. If that has risen, the region was removed since
// its machines arrived, so they are forgotten. The first number of a region proves nothing. Calls must
// not overlap.
func (s *Set) NoteRemoval(name fleet.Region, number int64) {
	s.mu.Lock()
	before, known := s.removals[name]
	hasRisen := known && number > before
	if hasRisen {
		delete(s.saved, name)
	}
	h := s.watches[name]
	s.mu.Unlock()
	if known && !hasRisen {
		return
	}
	if hasRisen && h != nil {
		h.feed.Update((*watch.Region).Empty)
	}
	s.mu.Lock()
	s.removals[name] = number // only now, so that no file has this number beside the old machines
	s.mu.Unlock()
	s.cfg.Hub.SetRemoval(name, number)
}

func (s *Set) allRemovals() map[fleet.Region]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.removals)
}
