//go:build integration

package proxies

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func (r role) weighing(weight int, tags ...string) role {
	r.traits = trait.Traits{Weight: &weight, Tags: tags}
	return r
}

// oneToThree is enough once two machines have 200 answers together, and about a quarter of them are
// the first one's.
func oneToThree(light, heavy *testapp.Machine) func(tally) bool {
	return func(t tally) bool {
		sum := t[light.ID] + t[heavy.ID]
		return sum >= 200 && 100*t[light.ID] > 20*sum && 100*t[light.ID] < 30*sum
	}
}

// aTwentieth is oneToThree for 300 answers, of which about 5 % are the first machine's.
func aTwentieth(limited, other *testapp.Machine) func(tally) bool {
	return func(t tally) bool {
		sum := t[limited.ID] + t[other.ID]
		return sum >= 300 && 100*t[limited.ID] > 3*sum && 100*t[limited.ID] < 7*sum
	}
}

func served(m *testapp.Machine) int { return m.Requests("/") + m.Requests(hello) }

func TestEveryExampleSharesByWeightAndFollowsATag(t *testing.T) {
	s := newStage(t)
	ctx := t.Context()

	s.publish(on(1).weighing(20_000), on(2).weighing(60_000), on(3).weighing(0))
	s.await()
	s.step("weights beyond HAProxy's limit", func(f *front) error {
		enough := oneToThree(f.machines[0], f.machines[1])
		if f.kind == realproxy.HAProxyDNS { // it needs a further line: see the next test
			enough = answers(50)
		}
		if err := f.traffic(ctx, gets, enough); err != nil || served(f.machines[2]) == 0 {
			return err
		}
		return errors.New("the machine of weight 0 has got requests")
	})

	limited := on(1)
	limited.traits = trait.Traits{Share: new(5.0)}
	s.publish(limited, on(2))
	s.await()
	s.step("a share of 5 %", func(f *front) error {
		if f.kind == realproxy.HAProxyDNS { // it ignores weights
			return nil
		}
		return f.traffic(ctx, gets, aTwentieth(f.machines[0], f.machines[1]))
	})

	templates, _ := filepath.Glob(filepath.Join(s.host.Dir, "*", "*.tmpl"))
	s.publish(on(1).weighing(1, "blue", "rule=Host(`a`); }"), on(2).weighing(3, "Blue"), on(3).weighing(4, "green"))
	tagged := strings.NewReplacer(
		"endpoints $app", `endpoints (printf "%s+blue" $app)`, "endpoints .", `endpoints (printf "%s+blue" .)`,
	)
	for _, path := range templates {
		text, err := os.ReadFile(path)
		s.must(err)
		s.must(os.WriteFile(path+".new", []byte(tagged.Replace(string(text))), 0o600))
		s.must(os.Rename(path+".new", path))
	}
	s.await()
	s.step("only the machines with a tag", func(f *front) error {
		var r judge.Request
		switch f.kind {
		case realproxy.Caddy, realproxy.HAProxyDNS, goProxy: // their names are fixed while they run
			return nil
		case realproxy.Envoy:
			r.Header = http.Header{realproxy.ClusterHeader: {string(f.app) + "+blue"}}
			for range 6000 { // until it has that cluster
				if _, _, err := f.send(ctx, r); err == nil || backoff.Wait(ctx, 10*time.Millisecond) != nil {
					break
				}
			}
		case proxyless:
			f.app += "+blue"
		}
		light, heavy, green := f.machines[0], f.machines[1], f.machines[2]
		if err := f.traffic(ctx, []judge.Request{r}, onlyAt(30, light, heavy)); err != nil {
			return err
		}
		before := served(green)
		if err := f.traffic(ctx, []judge.Request{r}, oneToThree(light, heavy)); err != nil || served(green) == before {
			return err
		}
		return errors.New("the machine without the tag has got requests")
	})
}

func TestHAProxyByDNSTakesWeightsAndATag(t *testing.T) {
	h := newOneHost(t, realproxy.HAProxyDNS)
	text, _ := proxyconfig.Text("haproxy-dns")
	text = strings.NewReplacer(
		":8080", "LISTEN", "127.0.0.1:7753", h.startEdge().Addresses().DNS, "user haproxy", "", "group haproxy", "",
		"# balance roundrobin", "balance roundrobin", "_tcp.web", "_tcp.blue._tag.web",
	).Replace(text)
	a, b, green := h.machine("a"), h.machine("b"), h.machine("green", routertest.Weighing(9, "green"))
	h.Set("web", green)
	h.startProxy("-db", "-n", "256", "-f", h.write("haproxy.cfg", text))
	quarters := func() (shares [2]int) { // of the requests that a and b get
		got := map[string]int{}
		for range 40 {
			got[h.get("web")]++
		}
		return [2]int{(got["a"] + 5) / 10, (got["b"] + 5) / 10}
	}
	for weights, want := range map[[2]int][2]int{{1, 3}: {1, 3}, {60_000, 20_000}: {3, 1}} {
		h.Set("web", reweigh(a, weights[0]), reweigh(b, weights[1]), green)
		routertest.Eventually(t, want, quarters)
	}
}

func reweigh(m routertest.Machine, weight int) routertest.Machine {
	return routertest.Healthy(m.Region, m.Id, m.Addresses[0],
		routertest.Serving(m.Services...), routertest.Weighing(weight, "blue"))
}
