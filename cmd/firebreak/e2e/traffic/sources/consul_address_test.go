//go:build integration

package sources

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hashitest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// awaitApps waits until the node's machines are of these apps, in the order of their names.
func (w *world) awaitApps(want ...string) {
	w.t.Helper()
	harness.Await(w.t, fmt.Sprint("the apps are ", want), func() error {
		var got []string
		for _, m := range w.machines() {
			got = append(got, m.GetApp())
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the machines are %v", w.machines())
		}
		return nil
	})
}

func TestAServiceOfADeadConsulLosesItsPort(t *testing.T) {
	w := newWorld(t)
	agent := w.consulAgent(false, hashitest.Object{"pid_file": w.path("consul.pid")})
	agent.Start()
	register := func(app string) net.Listener {
		port := w.port()
		listener, err := net.Listen("tcp", w.address(port))
		w.must(err)
		t.Cleanup(func() { listener.Close() })
		agent.Do("PUT", registerService, fmt.Sprintf(
			`{"Name": %q, "Port": %d, "Check": {"TCP": %q, "Interval": "1s", "Status": "passing"}}`, app, port, listener.Addr()))
		return listener
	}
	register("blog")
	cart := register("cart")
	shop := register("shop")
	w.must(os.Mkdir(w.path("services"), 0o755))
	w.startFleet()
	w.startRole(fmt.Sprintf("[consul]\naddress = %q\n[files]\ndir = %q\n", agent.Address, w.path("services")))
	w.awaitApps("blog", "cart", "shop")

	text, err := os.ReadFile(w.path("consul.pid"))
	w.must(err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	w.must(err)
	w.must(syscall.Kill(pid, syscall.SIGKILL))
	w.awaitStatus("source consul", "start the agent")
	w.awaitApps("blog", "cart", "shop")

	t.Log("A service ends when its port closes.")
	cart.Close()
	w.awaitApps("blog", "shop")

	t.Log("Another app takes a port so quickly that the daemon never sees it closed.")
	w.write("services/admin.toml", fmt.Sprintf("app = 'admin'\nport = %d\n", shop.Addr().(*net.TCPAddr).Port))
	w.awaitApps("admin", "blog")
}

// The app cache lacks the setting, and shows what pg would do without it.
func TestADatabaseWithoutALeaderIsNotServed(t *testing.T) {
	w := newWorld(t)
	agent := w.consulAgent(false, nil)
	agent.Start()
	ports := map[string]int{}
	for app, meta := range map[string]string{"pg": `{"firebreak-last-resort": "false"}`, "cache": "{}"} {
		for _, id := range []string{app + "1", app + "2"} {
			ports[id] = w.port()
			agent.Do("PUT", registerService, fmt.Sprintf(
				`{"ID": %q, "Name": %q, "Port": %d, "Tags": ["primary"], "Meta": %s, "Check": {"TTL": "1h"}}`, id, app, ports[id], meta))
		}
	}
	w.startFleet()
	edge, err := realproxy.Start(t.Context(), realproxy.Config{Fleet: w.fleet, Binary: w.binary, Dir: w.path("edge")})
	w.must(err)
	t.Cleanup(edge.Close)
	w.startRole(fmt.Sprintf("[consul]\naddress = %q\n", agent.Address))
	served := func(app string, ids ...string) {
		t.Helper()
		var want []answer
		for _, id := range ids {
			want = append(want, answer{Socket: w.address(ports[id])})
		}
		harness.Await(w.t, fmt.Sprint(app, " is served by ", ids), func() error {
			var got []answer
			for _, a := range w.srv(edge.DNS, "_http._tcp.primary._tag."+app+".firebreak.internal.") {
				got = append(got, answer{Socket: a.Socket})
			}
			return sameAnswers(want, got)
		})
	}
	lead := func(leader string) {
		for id := range ports {
			verdict := "fail"
			if id[len(id)-1:] == leader {
				verdict = "pass"
			}
			agent.Do("PUT", "/v1/agent/check/"+verdict+"/service:"+id, "")
		}
	}

	for _, leader := range []string{"1", "2"} {
		lead(leader)
		served("pg", "pg"+leader)
		served("cache", "cache"+leader)
	}
	lead("")
	served("cache", "cache1", "cache2")
	served("pg")
	lead("1")
	served("pg", "pg1")
}
