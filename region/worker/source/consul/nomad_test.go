package consul

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Nomad registers its services in Consul by default.
func TestTwoPortsOfOneNameInAnAllocationAreRefusedUntilOneIsChosen(t *testing.T) {
	// Each service is "ALLOCATION PORT-LABEL TAG".
	for services, want := range map[string]string{
		"1 main x,1 admin x":                            "[]",
		"1 main x,2 main x":                             "[1 2]",
		"1 http x,1 admin x":                            "[1]",
		"1 main firebreak.service=http,1 admin x":       "[1]",
		"1 main x,1 admin firebreak.service=admin":      "[1 2]",
		"1 main x,1 admin firebreak.app=admin":          "[1 2]",
		"1 main x,1 admin firebreak.enable=false":       "[1]",
		"1 a firebreak.service=http,1 http x,2 admin x": "[1 2 3]",
	} {
		now := snapshot{services: map[string]service{}}
		for i, text := range strings.Split(services, ",") {
			words := strings.Fields(text)
			id := fmt.Sprintf("_nomad-task-%036s-group-g-web-%s", words[0], words[1])
			now.services[id] = service{Service: "web", Port: i + 1, Tags: words[2:]}
		}
		var s source
		var published []int
		for _, m := range s.converter.Machines(t.Context(), s.registrations(now, "")) {
			if m.Err == nil {
				published = append(published, m.Services[0].Port)
			}
		}
		if slices.Sort(published); fmt.Sprint(published) != want {
			t.Errorf("%s: the ports %v are published, want %s", services, published, want)
		}
	}
}
