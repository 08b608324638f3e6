package routewire_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func routeTo(app, host string) route.Route {
	return route.Route{Pattern: route.Pattern{Host: host}, App: app, Service: "http", Protocol: "h2c", Region: "iad", SkipsHome: true, Moved: true}
}

func TestAHostNameSelectsItsWildcardToo(t *testing.T) {
	all := []route.Route{routeTo("wild", "*.x"), routeTo("web", "a.x"), routeTo("web", "b.x")}
	got, err := routewire.Decode(routewire.Encode(route.NewTable("", all, nil), &routerv1.RouteQuery{Host: "a.x"}))
	if err != nil || !slices.Equal(got.All(), all[:2]) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAHugeTableIsCutToFitIntoAMessage(t *testing.T) {
	var all []route.Route
	for i := range 2 * route.MaxOfRegion {
		all = append(all, routeTo("web", fmt.Sprint(i, strings.Repeat(".a", 120))))
	}
	if m := routewire.Encode(route.NewTable("", all, nil), nil); !m.GetTruncated() || proto.Size(m) >= 4<<20 {
		t.Errorf("%d bytes, truncated: %v", proto.Size(m), m.GetTruncated())
	}
}

func FuzzADecodedTableHasOnlyPlainWords(f *testing.F) {
	for _, r := range []route.Route{routeTo("web", "a.x"), routeTo("a;b", "a.x"), routeTo("web", "a\n.x")} {
		data, _ := proto.Marshal(routewire.Encode(route.NewTable("", []route.Route{r}, nil), nil))
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var m routerv1.RouteTable
		if proto.Unmarshal(data, &m) != nil {
			return
		}
		table, err := routewire.Decode(&m)
		if err != nil {
			return
		}
		for _, r := range table.All() {
			if strings.ContainsAny(r.Host+r.Path+r.App+r.Service+r.Protocol+r.Region, " ;\n\x1b") {
				t.Errorf("%#v", r)
			}
		}
	})
}
