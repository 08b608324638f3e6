//go:build integration

package sources

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hashitest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// answer is an instance that a discovery gives to its clients.
type answer struct {
	App, Socket string
	Warning     bool
	Weight      int
	Tags        string // sorted
}

func sortedTags(tags []string) string { return strings.Join(slices.Sorted(slices.Values(tags)), " ") }

// answers returns the healthy endpoints among the node's machines. Failing ones are only a last
// resort, which neither Consul nor Nomad has.
func (w *world) answers() (all []answer) {
	for _, m := range w.machines() {
		e, candidate := endpoint.Of(m)
		if !candidate || e.Failing && !e.Terminating { // Nomad lists a stopped allocation for its delay
			continue
		}
		for _, address := range e.Addresses {
			for _, s := range e.Services {
				socket := net.JoinHostPort(address, fmt.Sprint(s.Port))
				all = append(all, answer{e.App, socket, e.Warning, int(e.Weight), sortedTags(e.Tags)})
			}
		}
	}
	return all
}

// sameAnswers returns the difference of two lists in any order, or nil.
func sameAnswers(theirs, ours []answer) error {
	order := func(a, b answer) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	slices.SortFunc(theirs, order)
	slices.SortFunc(ours, order)
	if diff := cmp.Diff(theirs, ours); diff != "" {
		return fmt.Errorf("(-theirs +ours):\n%s", diff)
	}
	return nil
}

// addAddress gives the host an address in another network, such as "198.51.100.".
func (w *world) addAddress(network string) string {
	ip := network + w.ip[strings.LastIndex(w.ip, ".")+1:]
	w.run("ip", "address", "add", ip+"/32", "dev", "lo")
	return ip
}

// startRoleWithoutAddress is startRole with an empty key address, which is the default.
func (w *world) startRoleWithoutAddress(tables string) {
	ip := w.ip
	w.ip = ""
	w.startRole(tables)
	w.ip = ip
}

func (w *world) decode(text string, into any) {
	w.t.Helper()
	w.must(json.Unmarshal([]byte(text), into))
}

func (w *world) encode(value any) string {
	text, err := json.Marshal(value)
	w.must(err)
	return string(text)
}

// srv returns the sockets in the SRV records of a name, with their weights.
func (w *world) srv(server, name string) (all []answer) {
	w.t.Helper()
	reply, _, err := (&dns.Client{Net: "tcp", Timeout: client.Timeout}).Exchange(new(dns.Msg).SetQuestion(name, dns.TypeSRV), server)
	w.must(err)
	hosts := map[string]string{}
	for _, record := range reply.Extra {
		if a, ok := record.(*dns.A); ok {
			hosts[a.Hdr.Name] = a.A.String()
		}
	}
	for _, record := range reply.Answer {
		s := record.(*dns.SRV)
		all = append(all, answer{Socket: net.JoinHostPort(hosts[s.Target], fmt.Sprint(s.Port)), Weight: int(s.Weight)})
	}
	return all
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// consulCatalog is a Consul server whose services are chosen at random.
type consulCatalog struct {
	*world
	agent     *hashitest.Agent
	dns       string
	addresses []string // that a service may have

	apps, ids []string
	checks    map[string]string // the status of each, by its id
	paused    map[string]bool   // the ids in maintenance; "" is the node
}

func TestOurEndpointsEqualThoseOfConsul(t *testing.T) {
	seeds := seeded.Range(t, 8)
	w := newWorld(t)
	advertised := w.addAddress("198.51.100.")
	port := w.port()
	c := &consulCatalog{world: w, dns: fmt.Sprint("127.0.0.1:", port), addresses: []string{"", "", w.ip, advertised}}
	c.agent = w.consulAgent(true, hashitest.Object{"bind_addr": advertised, "ports": hashitest.Object{"dns": port}})
	c.agent.Start()
	c.agent.Do("PUT", "/v1/agent/check/register", `{"Name": "node", "TTL": "1h", "Status": "passing"}`)
	w.startFleet()
	w.startRoleWithoutAddress(fmt.Sprintf("[consul]\naddress = %q\n", c.agent.Address))

	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 0))
		c.apps = []string{fmt.Sprint("a", seed), fmt.Sprint("b", seed)}
		c.checks = map[string]string{"node": "passing"}
		c.paused = map[string]bool{}
		for n := range 2 + rng.IntN(5) {
			c.register(rng, fmt.Sprintf("s%d-%d", seed, n))
		}
		c.compare(fmt.Sprint("seed ", seed))
		for step := range 6 {
			c.compare(fmt.Sprintf("seed %d, step %d: %s", seed, step, c.change(rng)))
		}
		c.clear()
	}
}

func (c *consulCatalog) register(rng *rand.Rand, id string) {
	var checks []hashitest.Object
	for n := range rng.IntN(3) {
		check := fmt.Sprint(id, "-", n)
		c.checks[check] = oneOf(rng, "passing", "passing", "passing", "warning", "critical")
		checks = append(checks, hashitest.Object{"CheckID": check, "Name": check, "TTL": "1h", "Status": c.checks[check]})
	}
	c.ids = append(c.ids, id)
	c.agent.Do("PUT", registerService, c.encode(hashitest.Object{
		"ID": id, "Name": oneOf(rng, c.apps...), "Address": oneOf(rng, c.addresses...), "Port": c.port(),
		"Tags": []string{"v2", "blue"}[:rng.IntN(3)], "Checks": checks,
		"Weights": hashitest.Object{"Passing": 1 + rng.IntN(9), "Warning": 1 + rng.IntN(3)},
	}))
}

// change changes a check, or the maintenance of a service or the node. It returns what it did.
func (c *consulCatalog) change(rng *rand.Rand) string {
	if rng.IntN(3) > 0 {
		return c.setCheck(oneOf(rng, slices.Sorted(maps.Keys(c.checks))...), oneOf(rng, "passing", "warning", "critical"))
	}
	id := oneOf(rng, append([]string{""}, c.ids...)...)
	return c.setMaintenance(id, !c.paused[id])
}

func (c *consulCatalog) setCheck(id, status string) string {
	c.checks[id] = status
	c.agent.Do("PUT", "/v1/agent/check/update/"+id, fmt.Sprintf(`{"Status": %q}`, status))
	return id + " is " + status
}

func (c *consulCatalog) setMaintenance(id string, on bool) string {
	c.paused[id] = on
	path := "/v1/agent/maintenance"
	if id != "" {
		path = "/v1/agent/service/maintenance/" + id
	}
	path += fmt.Sprint("?enable=", on)
	c.agent.Do("PUT", path, "")
	return path
}

func (c *consulCatalog) clear() {
	for _, id := range c.ids {
		c.agent.Do("PUT", "/v1/agent/service/deregister/"+id, "")
	}
	c.ids = nil
	c.setCheck("node", "passing")
	c.setMaintenance("", false)
}

// compare waits until our endpoints equal those of Consul's health API and DNS. The agent has
// updated the catalog before it answers a change.
func (c *consulCatalog) compare(what string) {
	c.t.Helper()
	harness.Await(c.t, what, func() error {
		var fromAPI, fromDNS, likeDNS []answer
		for _, app := range c.apps {
			fromAPI = append(fromAPI, c.healthy(app)...)
			fromDNS = append(fromDNS, c.srv(c.dns, app+".service.consul.")...)
		}
		if got := len(c.machines()); got != len(c.ids) {
			return fmt.Errorf("%d machines for %d services", got, len(c.ids))
		}
		ours := c.answers()
		for _, a := range ours {
			likeDNS = append(likeDNS, answer{Socket: a.Socket, Weight: a.Weight})
		}
		return errors.Join(sameAnswers(fromAPI, ours), sameAnswers(fromDNS, likeDNS))
	})
}

// healthy returns the instances of an app that have no critical check.
func (c *consulCatalog) healthy(app string) (all []answer) {
	var entries []struct {
		Node    struct{ Address string }
		Service struct {
			Address string
			Port    int
			Tags    []string
			Weights struct{ Passing, Warning int }
		}
		Checks []struct{ Status string }
	}
	c.decode(c.agent.Do("GET", "/v1/health/service/"+app, ""), &entries)
	for _, e := range entries {
		has := map[string]bool{}
		for _, check := range e.Checks {
			has[check.Status] = true
		}
		s := e.Service
		if s.Address == "" {
			s.Address = e.Node.Address
		}
		a := answer{app, net.JoinHostPort(s.Address, fmt.Sprint(s.Port)), has["warning"], s.Weights.Passing, sortedTags(s.Tags)}
		if a.Warning {
			a.Weight = s.Weights.Warning
		}
		if !has["critical"] {
			all = append(all, a)
		}
	}
	return all
}
