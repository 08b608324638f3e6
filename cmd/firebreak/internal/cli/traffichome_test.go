package cli_test

import (
	"slices"
	"strings"
	"testing"
)

// homeCases are for an edge whose home is iad.
var homeCases = []trafficCase{{
	app:      "ranks",
	machines: []string{"iad a 10.0.0.1 80", "iad b 10.0.0.2 80 warning", "ams c 10.2.0.3 80 *65535", "ewr d 10.2.0.4 80", "ord e 10.2.0.5 80"},
	want:     "10.0.0.1:80 | 10.0.0.2:80", offered: "a b", hosts: "10.0.0.1", explains: "1 of 5 machines of ranks get traffic from edge edge",
}, {
	app:      "spills",
	machines: []string{"iad a 10.0.0.1 80", "iad b 10.0.0.2 80 failing", "iad c 10.0.0.3 80 failing", "ams d 10.2.0.4 80"},
	want:     "10.0.0.1:80 10.2.0.4:80", offered: "a d", hosts: "10.0.0.1 10.2.0.4", explains: "66.7 %",
}, {
	app: "abroad", machines: []string{"ams a 10.2.0.1 80", "ord b 10.2.0.2 80"},
	want: "10.2.0.1:80", offered: "a", hosts: "10.2.0.1", explains: "it takes traffic that the home cannot serve",
}, {
	app: "same-address", machines: []string{"ams a 10.0.0.1 80", "iad b 10.0.0.1 80 warning"},
	want: "10.0.0.1:80", offered: "b", hosts: "10.0.0.1", explains: "none: its region is not needed",
}, {
	app: "address-of-the-home", machines: []string{"ams a 10.0.0.2 80", "ams b 10.2.0.2 80"},
	want: "10.2.0.2:80", offered: "b", hosts: "10.2.0.2", explains: "none: the edge's home uses the same address",
}, {
	app: "public-abroad", machines: []string{"ams a 192.0.2.1 80", "ams b 10.2.0.2 80"},
	want: "10.2.0.2:80", offered: "b", hosts: "10.2.0.2", explains: "none: that would be plain HTTP to a public address",
}, {
	app: "http-abroad", machines: []string{"iad a 10.0.0.1 db=5432", "ams b 10.2.0.2 80"},
	want: "10.2.0.2:80", offered: "a", hosts: "10.0.0.1",
}, {
	app: "tag-abroad", tag: "green", machines: []string{"iad a 10.0.0.1 80 @blue", "ams b 10.2.0.2 80 @green"},
	want: "10.2.0.2:80", offered: "a", hosts: "10.0.0.1",
}}

func TestEveryInterfacePrefersTheHome(t *testing.T) {
	t.Parallel()
	random := seededCases(t)
	f := newTrafficFleet(t, "iad", slices.Concat(homeCases, random))
	comesTo(t, ok, words("explain ranks --edge edge", f.flags...)...)
	f.checkSeeded(t, random)
	for _, c := range homeCases {
		t.Run(c.app, func(t *testing.T) { f.checkEdge(t, c) })
	}
	check := checker(t)
	check("a foreign region by name", f.hosts(t, "ams.ranks"), "10.2.0.3")
	check("the best rank", strings.Join(f.srv(t, trafficCase{app: "_best.ranks"}), " "), "10.0.0.1:80")
	comesTo(t, func(o outcome) bool {
		return strings.Contains(o.out, "% of its traffic out of iad")
	}, words("events --app spills", f.flags...)...)
	if got := run(t, "", words("explain ranks --edge egde", f.flags...)...); ok(got) || !strings.Contains(got.err, `no edge "egde", only edge`) {
		t.Error(got)
	}
}
