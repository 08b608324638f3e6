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

func TestAHostPublishesTheDescriptionOfItsAddressFamily(t *testing.T) {
	for address, want := range map[string]uint32{"10.0.0.5": 32771, "fd00::5": 32770} {
		play(t, func(s *scene) {
			m := worker.Machine{ID: "m", App: "web", Services: []worker.Service{{Port: 32771}}}
			m.OnIPv6 = &worker.Machine{ID: "m", App: "web", Services: []worker.Service{{Port: 32770}}}
			local := (&source{}).set(m).Source()
			local.Local = true
			s.startWith(worker.Config{Address: address}, local)
			var got []uint32
			for _, row := range s.node.Rows() {
				got = append(got, row.Services[0].Port)
			}
			if len(got) != 1 || got[0] != want {
				s.Errorf("a host at %s publishes the ports %v, want %d", address, got, want)
			}
		})
	}
}

func TestReusedPortsAreNamedAndCostNoTraffic(t *testing.T) {
	play(t, func(s *scene) {
		reused := func(m *worker.Machine) { m.ReusedPort = true }
		from := (&source{name: "test"}).set(with(udp("b", "dns", 2), reused), with(udp("a", "dns", 1), reused))
		s.start(from.Source())
		s.has("a started, b started")
		s.reports("test: machines have ports that other apps may have had: a, b")
		from.set(udp("a", "dns", 1), udp("b", "dns", 2))
		s.reports("")
	})
}
