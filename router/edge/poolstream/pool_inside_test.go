package poolstream

import (
	"fmt"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func BenchmarkChangeAmong20000Machines(b *testing.B) {
	var machines []catalog.Endpoint
	for i := range 20_000 {
		machines = append(machines, catalog.Endpoint{
			Region: "iad", Machine: fmt.Sprintf("m%05d", i),
			Addresses: []string{fmt.Sprintf("10.1.%d.%d", i>>8, i&255)}, Services: []catalog.Service{{Name: "http", Port: 80}},
		})
	}
	machines = endpoint.Place{Home: "iad"}.Arrange(machines)
	lists := [][]catalog.Endpoint{machines, slices.Delete(slices.Clone(machines), 10_000, 10_001)}
	p := &pool{name: "web", app: "web", selector: endpoint.HTTP}
	change := func() {
		slices.Reverse(lists)
		p.update(&update{}, newIndexedView(catalog.View{Candidates: lists[0], Whole: true, WasCovered: true}), "")
	}
	change()
	b.ReportAllocs()
	for b.Loop() {
		change()
	}
}
