package worker_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func terminatingPod() worker.Machine {
	m := udp("a", "dns", 1)
	m.State = worker.Terminating
	m.Health = worker.Passing
	return m
}

func (s *scene) hasLastResort(want bool) {
	s.Helper()
	synctest.Wait()
	rows := s.node.Rows()
	if got := trait.Of(rows["a.w1.iad"].GetMetadata()).Terminating; got != want {
		s.Errorf("want a last resort: %v; the node has %v", want, rows)
	}
}

func TestANewReplicaAlsoHasATerminatingPodAsALastResortWhileItServes(t *testing.T) {
	play(t, func(s *scene) {
		cluster := (&source{name: "pods"}).set(terminatingPod())
		s.start(cluster.shared())
		s.hasLastResort(true)
		cluster.set(with(terminatingPod(), func(m *worker.Machine) { m.State = worker.Stopping }))
		s.hasLastResort(false)
		cluster.set(terminatingPod())
		s.hasLastResort(true)
		cluster.set()
		s.has("")
	})
}

// Readers may get this replica's list until another has taken over.
func TestATerminatingPodOutlastsABriefFailureOfItsSource(t *testing.T) {
	play(t, func(s *scene) {
		cluster := (&source{name: "pods"}).set(terminatingPod())
		s.start(cluster.shared())
		cluster.fail(errors.New("no answer"))
		time.Sleep(patience.SilentSource - 2*time.Second)
		s.hasLastResort(true)
		time.Sleep(5 * time.Second)
		s.has("")
	})
}
