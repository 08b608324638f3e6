package nameserver

import (
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestNamesWithATagHaveOnlyItsMachinesWithTheirWeights(t *testing.T) {
	f := start(t, unlimited)
	weighing := routertest.Weighing
	f.Set("web",
		healthy("iad", "a", "10.0.0.1", weighing(3, "Blue", "tcp")),
		healthy("ams", "b", "10.0.0.2", weighing(1000, "blue", "iad")),
		healthy("iad", "c", "10.0.0.3", weighing(0, "blue", "drained")))
	f.Set("db", healthy("iad", "a", "10.0.1.1", routertest.Serving()),
		healthy("iad", "b", "10.0.1.2", routertest.Serving(), weighing(1, "primary")))
	routertest.Located(t, f.catalog, "web")
	for _, c := range []struct {
		name  string
		qtype uint16
		want  string // without the targets of SRV records
	}{
		{"BLUE._TAG.web", dns.TypeA, "NOERROR 10.0.0.1"},
		{"tcp._tag.web", dns.TypeA, "NOERROR 10.0.0.1"},
		{"iad._tag.web", dns.TypeA, "NOERROR 10.0.0.2"},
		{"blue._tag.ams.web", dns.TypeA, "NOERROR 10.0.0.2"},
		{"primary._tag.db", dns.TypeA, "NOERROR 10.0.1.2"},
		{"blue._tag.web", dns.TypeSRV, "NOERROR 0 768 80 1 65535 80"},
		{"_http._tcp.blue._tag.iad.web", dns.TypeSRV, "NOERROR 0 768 80"},
		{"_tag.web", dns.TypeA, "NOERROR"}, // names below these exist
		{"_tcp.blue._tag.web", dns.TypeSRV, "NOERROR"},
		{"drained._tag.web", dns.TypeA, "NXDOMAIN"},
		{"green._tag.web", dns.TypeA, "NXDOMAIN"},
		{"x.blue._tag.iad.web", dns.TypeA, "NXDOMAIN"},
		{"blue.web", dns.TypeA, "NXDOMAIN"},
	} {
		var got []string
		for word := range strings.FieldsSeq(f.ask(c.name, c.qtype)) {
			if !strings.HasSuffix(word, ".") {
				got = append(got, word)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s %s: got %s, want %s", c.name, dns.Type(c.qtype), got, c.want)
		}
	}
}
