package acmeedges

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func edgeAt(name string, port int) edge {
	return edge{name: name, address: netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), uint16(port))}
}

func TestAnEdgeLearnsOfThoseThatHaveCalledLately(t *testing.T) {
	var table Table
	now := time.Now()
	table.exchange(edgeAt("gone", 1), now)
	table.exchange(edgeAt("a", 2), now.Add(time.Minute))
	table.exchange(edgeAt("b", 3), now.Add(time.Minute))
	if got, _ := table.exchange(edgeAt("b", 3), now.Add(keepFor+time.Second)); !slices.Equal(got, []edge{edgeAt("a", 2)}) {
		t.Error(got)
	}
}

func TestOneCertificateCannotFillTheTable(t *testing.T) {
	var table Table
	now := time.Now()
	for port := range 2 * maxEdges {
		table.exchange(edgeAt("bad", port), now)
	}
	if got, ok := table.exchange(edgeAt("good", 80), now); !ok || len(got) != maxPerName {
		t.Errorf("%d edges, %t", len(got), ok)
	}
}

func TestOnlyAnEdgeWithAPublicProxyIsListed(t *testing.T) {
	reports := []*routerv1.EdgeReport{
		{Name: "public", Facts: &clusterv1.Facts{RouteSettings: &clusterv1.RouteSettings{}}},
		{Name: "private", Facts: &clusterv1.Facts{}},
		{Name: "library"},
	}
	got := public([]edge{edgeAt("library", 1), edgeAt("private", 2), edgeAt("public", 3), edgeAt("silent", 4)}, reports)
	if len(got) != 1 || got[0].GetName() != "public" {
		t.Error(got)
	}
}

func TestAddressOf(t *testing.T) {
	for listen, want := range map[string]string{
		":80": "10.0.0.1:80", "0.0.0.0:81": "10.0.0.1:81", "[::]:80": "10.0.0.1:80", "192.0.2.1:80": "192.0.2.1:80",
		"": "", "80": "", "example.com:80": "", "127.0.0.1:80": "", "169.254.77.1:80": "", "[::ffff:169.254.77.1]:80": "",
		"224.0.0.1:80": "", "[fd00::1%text]:80": "",
	} {
		if got, ok := addressOf(listen, "10.0.0.1"); ok != (want != "") || ok && got.String() != want {
			t.Errorf("%q: %v, %t; want %q", listen, got, ok, want)
		}
	}
}
