package worker_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// A node shows {} as empty. If the daemon wanted {}, each comparison would publish the machine again.
func TestEmptyObjectIsPublishedAsTheNodeShowsIt(t *testing.T) {
	play(t, func(s *scene) {
		m := web("m", 80)
		m.Metadata = "{}"
		m.Resources = "{}"
		s.startWith(worker.Config{}, (&source{}).set(m).Source())
		if row := s.node.Rows()["m"]; row == nil || row.Metadata != "" || row.Resources != "" {
			s.Errorf("published %v", row)
		}
	})
}
