package nameserver

import (
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// An empty answer without TC would tell the client that the name has no machine.
func TestAnAnswerWithRoomForNoRecordIsTruncated(t *testing.T) {
	f := startLarge(t)
	region := strings.Repeat("r", fleet.MaxRegionName)
	app := strings.Repeat("a", fleet.MaxAppName)
	domain := strings.Repeat("d", 50) + "." + strings.Repeat("d", 48)
	machines := machinesIn(region, 0, 1)
	machines[0].Machine = strings.Repeat("m", 24)
	machines[0].Tags = []string{strings.Repeat("t", 39)}
	f.set("", machines)
	z, err := newZone(domain, 1, f.catalog)
	if err != nil {
		t.Fatal(err)
	}
	name := strings.Join([]string{"_http._tcp", machines[0].Tags[0], "_tag", region, app, domain, ""}, ".")
	x := &exchange{}
	x.read(packed(t, question(name, dns.TypeSRV)), source{})
	n, _ := z.parse(name)
	z.answerFrom(x, appView{View: f.view}, n)
	reply := new(dns.Msg)
	if err := reply.Unpack(f.server.finish(x, nil)); err != nil || !reply.Truncated || reply.Rcode != dns.RcodeSuccess || len(reply.Ns) > 0 {
		t.Error(reply, err)
	}
}
