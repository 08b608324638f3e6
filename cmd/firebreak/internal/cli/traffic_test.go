package cli_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// trafficCase is one app, and the machines that must get its traffic.
type trafficCase struct {
	app string
	// Each machine is "REGION ID ADDRESSES PORTS [HEALTH or STATE] [*WEIGHT] [@TAG]", with ports as for --port,
	// or "-" for none. The region ams is far, and the others are near. The worker of ewr is
	// being drained, and so is the region ord.
	machines []string
	service  string // empty means http
	tag      string // asked of every interface but Lookup and the A records of the app
	want     string // addresses with ports, the best first; "|" comes before a worse rank
	offered  string // ids of the machines for a client that names no service, the best first
	hosts    string // A and AAAA records of the app, sorted
	explains string // part of what explain prints
}

var trafficCases = []trafficCase{{
	app: "ranks",
	machines: []string{
		"iad z-near 10.0.0.1 80", "ams far 10.0.0.2 80", "iad a-warning 10.0.0.3 80 warning", "ewr drained 10.0.0.4 80",
		"iad failing 10.0.0.5 80 failing", "iad starting 10.0.0.6 80 starting", "iad z-near-too 10.0.0.7 80 passing", "ord closed 10.0.0.8 80",
	},
	want:    "10.0.0.1:80 10.0.0.7:80 | 10.0.0.2:80 | 10.0.0.3:80 | 10.0.0.4:80 10.0.0.8:80",
	offered: "z-near z-near-too far a-warning drained closed", hosts: "10.0.0.1 10.0.0.7", explains: "6 of 8 machines",
}, {
	app: "drained-region", machines: []string{"ord a 10.0.0.1 80", "ams b 10.0.0.2 80"},
	want: "10.0.0.2:80 | 10.0.0.1:80", offered: "b a", hosts: "10.0.0.2", explains: "its region is being drained",
}, {
	app: "warning", machines: []string{"iad a 10.0.0.1 80 warning", "iad b 10.0.0.2 80"},
	want: "10.0.0.2:80 | 10.0.0.1:80", offered: "b a", hosts: "10.0.0.2", explains: "after the others: its health checks give a warning",
}, {
	app: "one-ip",
	machines: []string{
		"iad a 10.0.0.1 http=8001", "iad b 10.0.0.1 http=8002", "iad c 10.0.0.1 http=8003", "iad d 10.0.0.1 http=8004", "iad e 10.0.0.1 http=8005",
	},
	want: "10.0.0.1:8001 10.0.0.1:8002 10.0.0.1:8003 10.0.0.1:8004 10.0.0.1:8005", offered: "a b c d e", hosts: "10.0.0.1", explains: "5 of 5 machines",
}, {
	app: "one-ipv6", machines: []string{"iad a fd00::1 8001", "iad b FD00:0::1 8002", "iad c fd00::1 8003 failing"},
	want: "[fd00::1]:8001 [fd00::1]:8002", offered: "a b", hosts: "fd00::1",
}, {
	app: "metrics-beside", machines: []string{"iad a 10.0.0.1 metrics=9100", "iad b 10.0.0.1 http=80", "iad c 10.0.0.2 metrics=9100"},
	want: "10.0.0.1:80", offered: "a b c", hosts: "10.0.0.1", explains: "it has no service http, only metrics",
}, {
	app: "shared-metrics", machines: []string{"iad a 10.0.0.1 http=8001,metrics=9100", "iad b 10.0.0.1 http=8002,metrics=9100"},
	want: "10.0.0.1:8001 10.0.0.1:8002", offered: "a b", hosts: "10.0.0.1",
}, {
	app: "shared-port", machines: []string{"iad a 10.0.0.1 http=8001,metrics=9100", "iad b 10.0.0.1 http=8002,metrics=9100"}, service: "metrics",
	want: "10.0.0.1:9100", offered: "a b", hosts: "10.0.0.1", explains: "machine a also uses 10.0.0.1:9100",
}, {
	app: "tcp-of-both", machines: []string{"iad a 10.0.0.1 dns=53/udp", "iad b 10.0.0.1 dns=53/tcp"}, service: "dns",
	want: "10.0.0.1:53", offered: "a b", hosts: "10.0.0.1", explains: "it has no service dns, only dns/udp",
}, {
	app: "udp-of-both", machines: []string{"iad a 10.0.0.1 dns=53/tcp", "iad b 10.0.0.1 dns=53/udp", "iad c 10.0.0.1 dns=54/udp"}, service: "dns/udp",
	want: "10.0.0.1:53 10.0.0.1:54", offered: "a b c", hosts: "10.0.0.1",
}, {
	app: "twice", machines: []string{"iad a 10.0.0.1 http=80/tcp warning", "iad b 10.0.0.1 80/http", "iad c 10.0.0.1 HTTP=80 failing"},
	want: "10.0.0.1:80", offered: "b", hosts: "10.0.0.1", explains: "1 of 3 machines",
}, {
	app: "two-regions", machines: []string{"ams a 10.0.0.1 80", "iad b 10.0.0.1 80", "ams c 10.0.0.1 81"},
	want: "10.0.0.1:80 | 10.0.0.1:81", offered: "b c", hosts: "10.0.0.1",
}, {
	app: "second-address", machines: []string{"iad a 10.0.0.1 80", "iad b 10.0.0.1,fd00::2 80"},
	want: "10.0.0.1:80 [fd00::2]:80", offered: "a b", hosts: "10.0.0.1 fd00::2",
}, {
	app: "two-families", machines: []string{"iad a fd00::1 80", "ams b 10.0.0.2 80", "ewr c 10.0.0.3 80"},
	want: "[fd00::1]:80 | 10.0.0.2:80 | 10.0.0.3:80", offered: "a b c", hosts: "10.0.0.2 fd00::1",
}, {
	app: "all-fail", machines: []string{"iad a 10.0.0.1 80 failing", "iad b 10.0.0.2 80 failing"},
	want: "10.0.0.1:80 10.0.0.2:80", offered: "a b", hosts: "10.0.0.1 10.0.0.2", explains: "edges try those whose checks fail",
}, {
	app: "drained-or-failing", machines: []string{"iad a 10.0.0.1 80 failing", "ewr b 10.0.0.2 80"},
	want: "10.0.0.2:80 | 10.0.0.1:80", offered: "b a", hosts: "10.0.0.2",
}, {
	app: "only-failing-has-it", machines: []string{"iad a 10.0.0.1 metrics=9100", "iad b 10.0.0.2 http=80 failing", "iad c 10.0.0.3 metrics=9100 failing"},
	want: "10.0.0.2:80", offered: "a b", hosts: "10.0.0.2", explains: "0 of 3 machines of only-failing-has-it are ready for traffic; no healthy machine is available",
}, {
	app: "only-far-has-it", machines: []string{"iad a 10.0.0.1 grpc=9000", "ams b 10.0.0.2 http=80", "ams c 10.0.0.3 http=80 warning"},
	want: "10.0.0.2:80 | 10.0.0.3:80", offered: "a b c", hosts: "10.0.0.2",
}, {
	app: "none-has-it", machines: []string{"iad a 10.0.0.1 db=5432", "iad b 10.0.0.2 -", "iad c 10.0.0.2 -"},
	offered: "a b c", hosts: "10.0.0.1 10.0.0.2", explains: "firebreak explain none-has-it --service db",
}, {
	app:      "weightless", // a has no claim to its port, and does not keep b out
	machines: []string{"iad a 10.0.0.1 80 *0", "iad b 10.0.0.1 80 failing *5", "iad c 10.0.0.3 80 failing *0"},
	want:     "10.0.0.1:80", offered: "b", hosts: "10.0.0.1", explains: "its weight is 0",
}, {
	app: "all-weightless", machines: []string{"iad a 10.0.0.1 80 *0"}, explains: "Machine a: its weight is 0",
}, {
	app: "weight-within-rank", machines: []string{"iad a 10.0.0.1 80", "ams b 10.0.0.2 80 *65535"},
	want: "10.0.0.1:80 | 10.0.0.2:80", offered: "a b", hosts: "10.0.0.1", explains: "65535",
}, {
	app: "tagged", tag: "Blue",
	machines: []string{
		"iad a 10.0.0.1 80 @green", "ams b 10.0.0.2 80 @blue", "ewr c 10.0.0.3 80 @BLUE", "iad d 10.0.0.4 80",
	},
	want: "10.0.0.2:80 | 10.0.0.3:80", offered: "a d b c", hosts: "10.0.0.1 10.0.0.4",
	explains: `it does not have the tag "Blue"`,
}, {
	app: "tagged-fail", tag: "green", machines: []string{"iad a 10.0.0.1 80 @blue", "iad b 10.0.0.2 80 failing @green"},
	want: "10.0.0.2:80", offered: "a", hosts: "10.0.0.1", explains: "edges try those whose checks fail",
}}

// TestEveryInterfaceGivesTheSameMachines runs one table of cases against everything that says
// where traffic goes. The fleet and the servers are real; no machine is dialed.
func TestEveryInterfaceGivesTheSameMachines(t *testing.T) {
	t.Parallel()
	random := seededCases(t)
	f := newTrafficFleet(t, "", slices.Concat(trafficCases, random))
	f.checkSeeded(t, random)
	for _, c := range trafficCases {
		t.Run(c.app, func(t *testing.T) {
			f.checkEdge(t, c)
			check := checker(t)
			inOrder := strings.ReplaceAll(c.want, "| ", "")
			check("where of a router", f.where(t, f.routerHTTP, c, ""), c.offered)
			check("where of a router, by service", f.where(t, f.routerHTTP, c, c.name()), inOrder)
			if !slices.ContainsFunc(c.machines, func(m string) bool { return !strings.HasPrefix(m, "iad ") }) {
				check("where of a region", f.where(t, f.regionHTTP, c, ""), c.offered)
				check("where of a region, by service", f.where(t, f.regionHTTP, c, c.name()), inOrder)
			}
		})
	}
	if got := f.hosts(t, "ams.two-regions") + ", " + strings.Join(f.srv(t, trafficCase{app: "ams.two-regions"}), " "); got != "10.0.0.1, 10.0.0.1:80 10.0.0.1:81" {
		t.Errorf("a region's own name lacks a machine that another region repeats: %s", got)
	}
}

func checker(t *testing.T) func(name, got, want string) {
	return func(name, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, want)
		}
	}
}

// checkEdge runs a case against every interface of the edge, and against explain.
func (f *trafficFleet) checkEdge(t *testing.T, c trafficCase) {
	check := checker(t)
	inOrder := strings.ReplaceAll(c.want, "| ", "")
	best, rest, _ := strings.Cut(c.want, " | ")
	check("catalog", f.lookup(c), c.offered)
	check("explain", f.explain(t, c), inOrder)
	check("template", f.render(t, c), strings.TrimSuffix(best+" | "+strings.ReplaceAll(rest, "| ", ""), " | "))
	check("SRV", c.ranked(f.srv(t, c)), c.want)
	check("A and AAAA", f.hosts(t, c.app), c.hosts)
	check("WatchPools", f.pool(t, c).String(), c.want)
	if strings.HasSuffix(c.service, "/udp") {
		return
	}
	check("Transport", c.ranked(f.attempts(t, c)), c.want)
	check("resolver", f.resolve(t, c), inOrder)
	check("xDS for gRPC", f.priorities(t, c, "gRPC Go"), c.want)
	check("xDS for Envoy", f.priorities(t, c, "envoy"), c.want)
}

func (c trafficCase) name() string { return cmp.Or(c.service, "http") }

// target returns APP or APP+TAG.
func (c trafficCase) target() string { return strings.TrimSuffix(c.app+"+"+c.tag, "+") }

// ranked formats an order in which equally good machines are shuffled as want is formatted.
func (c trafficCase) ranked(got []string) string {
	var ranks []string
	for rank := range strings.SplitSeq(c.want, " | ") {
		n := min(len(strings.Fields(rank)), len(got))
		ranks, got = append(ranks, strings.Join(slices.Sorted(slices.Values(got[:n])), " ")), got[n:]
	}
	return strings.Join(append(ranks, got...), " | ")
}

// shownMachine is a machine in the JSON of the commands and of the HTTP API.
type shownMachine struct {
	ID        string         `json:"id"`
	App       string         `json:"app"`
	State     string         `json:"state"`
	Health    string         `json:"health,omitempty"`
	Addresses []string       `json:"addresses"`
	Services  []shownService `json:"services"`
	Weight    *int           `json:"weight,omitempty"`
	Tags      []string       `json:"tags,omitempty"`
	Traffic   bool           `json:"traffic,omitempty"`
}

type shownService struct {
	Name     string `json:"name"`
	Port     uint16 `json:"port"`
	Protocol string `json:"protocol"`
}

// rows returns the case's machines in a region, as a file for publish.
func (c trafficCase) rows(region string) (out string) {
	for _, line := range c.machines {
		f := strings.Fields(line)
		m := shownMachine{ID: c.app + "." + f[1], App: c.app, State: "started", Addresses: strings.Split(f[2], ",")}
		for _, word := range f[4:] {
			switch {
			case word[0] == '*':
				weight, _ := strconv.Atoi(word[1:])
				m.Weight = &weight
			case word[0] == '@':
				m.Tags = append(m.Tags, word[1:])
			case word == "starting":
				m.State = word
			default:
				m.Health = word
			}
		}
		for port := range strings.SplitSeq(f[3], ",") {
			var s shownService
			if name, rest, named := strings.Cut(port, "="); named {
				s.Name, port = name, rest
			}
			port, s.Protocol, _ = strings.Cut(port, "/")
			if n, err := strconv.ParseUint(port, 10, 16); err == nil {
				s.Port = uint16(n)
				m.Services = append(m.Services, s)
			}
		}
		if b, _ := json.Marshal(m); f[0] == region {
			out += string(b) + "\n"
		}
	}
	return out
}

// sockets returns for each machine the port of the case's service, at its first address where
// no earlier machine has that port.
func (c trafficCase) sockets(machines []shownMachine) string {
	var out []string
	for _, m := range machines {
		socket := m.ID + " has no port of its own"
		for _, address := range slices.Backward(m.Addresses) {
			for _, s := range m.Services {
				name := strings.ToLower(cmp.Or(s.Name, "http"))
				if s.Protocol == "udp" {
					name += "/udp"
				}
				if at := fmt.Sprint(netip.AddrPortFrom(netip.MustParseAddr(address), s.Port)); name == c.name() && !slices.Contains(out, at) {
					socket = at
				}
			}
		}
		out = append(out, socket)
	}
	return strings.Join(out, " ")
}
