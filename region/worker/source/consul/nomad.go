package consul

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// allocationID matches the beginning of the id that Nomad gives a service. That id ends with the label of its port.
var allocationID = regexp.MustCompile(`^_nomad-task-[0-9a-f-]{36}-`)

// markRivals finds the services of one Nomad allocation that would be the service http of one app, at
// different ports. It spares those whose port is named http, by its label or by the key service.
func markRivals(all []consulnomad.Registration) {
	type pool struct{ allocation, app string }
	ports := map[pool][]int{}
	unnamed := map[*consulnomad.Registration]pool{}
	for i := range all {
		r := &all[i]
		allocation := allocationID.FindString(r.ID)
		if allocation == "" || len(r.Ports) == 0 {
			continue
		}
		m, published := consulnomad.Preview(r.Meta, r.Tags)
		name := m.Services[0].Name
		if !published || !consulnomad.IsDefaultPort(cmp.Or(name, consulnomad.DefaultPort)) {
			continue
		}
		p := pool{allocation, cmp.Or(m.App, r.Name)}
		ports[p] = append(ports[p], r.Ports[0].Port)
		if name == "" && !strings.HasSuffix(r.ID, "-"+r.Name+"-"+consulnomad.DefaultPort) {
			unnamed[r] = p
		}
	}
	for r, p := range unnamed {
		for _, port := range ports[p] {
			if port != r.Ports[0].Port {
				r.Rival = max(r.Rival, strconv.Itoa(port)) // the same one in each list
			}
		}
	}
}
