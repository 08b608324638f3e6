package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestABackupIsNeitherServedNorGone(t *testing.T) {
	machine := func(id string, port uint32, service string) Endpoint {
		return Endpoint{
			Region: "iad", Worker: "w1", Machine: id, App: "web", Addresses: []string{"192.0.2.1"}, Weight: 1, Distance: 1,
			Services: []Service{{Name: service, Port: port}}, HostNames: &HostNames{Own: []string{"shop.example"}},
		}
	}
	spare := machine("spare", 3, "http")
	spare.Suspect = true
	spare.Backup = true
	unlabelled := machine("unlabelled", 4, "http")
	unlabelled.HostNames = nil
	all := []Endpoint{machine("first", 1, "http"), machine("admin", 2, "admin"), unlabelled, spare}
	view := View{Endpoints: all, Candidates: all}
	unrouted := route.NewTable("iad", nil, nil)
	routed := route.NewTable("iad", []route.Route{{Pattern: route.Pattern{Host: "shop.example"}, App: "web", Service: "http", Protocol: "http"}}, nil)
	for _, c := range []struct {
		table        *route.Table
		id           string
		served, gone string
	}{
		{routed, "first", "<nil>", "still uses"},
		{routed, "spare", "only as a backup", "still uses"},
		{routed, "admin", "none of its routes", "still uses"},
		{routed, "unlabelled", "none of its routes", "still uses"},
		{routed, "absent", "none of its routes", "<nil>"},
		{unrouted, "admin", "<nil>", "still uses"},
		{unrouted, "spare", "only as a backup", "still uses"},
		{unrouted, "absent", "does not use", "<nil>"},
	} {
		for gone, want := range map[bool]string{false: c.served, true: c.gone} {
			q := &regionv1.EdgeQuestion{App: "web", Worker: "w1", Ids: []string{c.id}, Gone: gone}
			if got := fmt.Sprint(judge(q, view, c.table, "iad")); !strings.Contains(got, want) {
				t.Errorf("%v with %d routes: got %s, want %s", q, len(c.table.All()), got, want)
			}
		}
	}
}
