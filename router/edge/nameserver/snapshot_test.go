package nameserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

func TestASnapshotAnswersAsTheMachinesDo(t *testing.T) {
	f := startLarge(t)
	z := f.server.zone
	for seed := range seeded.Range(t, 30) {
		random := rand.New(rand.NewPCG(seed, 0))
		home := oneOf(random, "", "iad", "iad", "nrt")
		var machines []endpoint.Endpoint
		for i := range fewMachines + random.IntN(250) {
			machines = append(machines, randomMachine(random, i))
		}
		for range 3 {
			i := random.IntN(len(machines))
			machines[i] = randomMachine(random, i)
			f.set(home, machines)
			for range 40 {
				text := randomName(random, machines)
				n, _ := z.parse(text + ".fleet.test.")
				query := f.query(text, oneOf(random, dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypeANY), oneOf[uint16](random, 0, 65535))
				got := f.describe(query, z.snapshots.view("web", time.Now()), n)
				if want := f.describe(query, appView{View: f.view}, n); got != want {
					t.Fatalf("seed %d, %s:\n got %s\nwant %s", seed, text, got, want)
				}
			}
		}
	}
}

// describe returns all of an answer that is not random, and the machines from which it is drawn.
func (f *largeFixture) describe(query []byte, view appView, n name) string {
	var text strings.Builder
	x := &exchange{}
	x.read(query, source{})
	x.mayBuild = true
	f.server.zone.answerFrom(x, view, n)
	reply := new(dns.Msg)
	if err := reply.Unpack(f.server.finish(x, nil)); err != nil {
		f.t.Fatal(err)
	}
	fmt.Fprintln(&text, reply.Rcode, len(reply.Answer) > 0)
	machines := f.server.zone.selectName(x, new(scratch), view, n)
	for _, t := range machines.targets {
		fmt.Fprintln(&text, t.Machine, t.Addr, t.Addresses, t.Rank, t.Load)
	}
	if len(machines.targets) == 0 {
		return text.String()
	}
	for _, ipv6 := range []bool{false, true} {
		all, _ := machines.addressSampler(x, ipv6).sample(nil, len(machines.targets), freshDraw())
		var lines []string
		for _, t := range all {
			lines = append(lines, fmt.Sprint(t.Machine, " ", t.Load))
		}
		slices.Sort(lines)
		fmt.Fprintln(&text, lines)
	}
	return text.String()
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func randomMachine(random *rand.Rand, i int) endpoint.Endpoint {
	rarely := func() bool { return random.IntN(10) == 0 }
	e := machinesIn(oneOf(random, "iad", "iad", "iad", "ams", "ams", "fra"), i, 1)[0]
	e.Failing = rarely() || e.Region == "iad" && random.IntN(2) == 0
	e.Suspect = rarely()
	e.Weight = oneOf[uint16](random, 1, 1, 3)
	e.Tags = oneOf(random, []string{"blue"}, []string{"Blue", "blue"}, []string{"BLUE", "Rare"}, nil)
	e.Services[0].Name = oneOf(random, "http", "http", "", "HTTP", "Admin")
	if rarely() {
		e.Services = append(e.Services, endpoint.Service{Name: "dns", Protocol: "udp", Port: 53})
	}
	if rarely() {
		e.Addresses = oneOf(random, []string{"10.9.0.1"}, []string{"10.9.0.1", fmt.Sprintf("fd00::%x", i+1)}, []string{"fd01::1"})
		e.Services[0].Port = oneOf[uint32](random, 80, 81, 82)
	}
	return e
}

func randomName(random *rand.Rand, machines []endpoint.Endpoint) string {
	if random.IntN(5) == 0 {
		return backend.Label(&machines[random.IntN(len(machines))]) + oneOf(random, ".iad.web", ".ams.web")
	}
	return oneOf(random, "", "", "_http._tcp.", "_admin._tcp.", "_dns._udp.", "_dns._tcp.", "_none._tcp.", "_tcp.") +
		oneOf(random, "", "", "_best.") +
		oneOf(random, "", "", "blue._tag.", "rare._tag.", "none._tag.") +
		oneOf(random, "", "", "iad.", "fra.", "nrt.") + "web"
}
