package nameserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestMachinesTakeTurnsInAnswersOfEverySize(t *testing.T) {
	f := start(t, unlimited)
	var machines []routertest.Machine
	for i := range 10 {
		machines = append(machines, healthy("iad", fmt.Sprint("m", i), fmt.Sprint("10.0.0.", i+1)))
		if i == 0 {
			continue
		}
		app := fmt.Sprint("web", i+1)
		f.Set(app, machines...)
		routertest.Located(t, f.catalog, app)
		first := map[string]bool{}
		for range 40 {
			first[strings.Fields(f.ask(app, dns.TypeSRV))[4]] = true
		}
		if len(first) == 1 {
			t.Errorf("%d machines: the same one is always first", i+1)
		}
	}
}
