package template

import (
	"fmt"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// chosen returns the text that a digit chooses.
func chosen(choice string, separator byte, digit int) string {
	for item := range strings.SplitSeq(choice, string(separator)) {
		if digits, text, _ := strings.Cut(item, "="); strings.Contains(digits, fmt.Sprintf("%x", digit)) {
			return text
		}
	}
	return ""
}

func TestAPoolFileKeepsSharesAndRetriesElsewhere(t *testing.T) {
	for _, loads := range [][]float64{{1}, {1, 1}, {1, 3}, {1, 999}, {0.4, 0.2, 0.2, 0.2}, slices.Repeat([]float64{1}, 17), slices.Repeat([]float64{1, 2}, 150)} {
		var targets []endpoint.Target
		var total float64
		for i, load := range loads {
			targets = append(targets, endpoint.Target{Addr: netip.AddrPortFrom(netip.MustParseAddr("fd00::a"), uint16(1+i)), Load: load})
			total += load
		}
		backup := endpoint.Target{Addr: netip.MustParseAddrPort("10.0.0.1:80"), Load: 1, Rank: 1}
		best, retries, _ := strings.Cut(poolText(append(targets, backup)), "\n")

		slots := map[string]float64{}
		for slot := range poolSlots {
			machine := chosen(chosen(chosen(best, '|', slot>>8), ';', slot>>4&15), ',', slot&15)
			position, address, _ := strings.Cut(machine, "/")
			slots[address]++
			list := strings.Fields(chosen(retries, '+', strings.Index("0123456789abcdef", position)))
			if len(list) != 17 || slices.Contains(list[1:], address) {
				t.Fatalf("%d machines: the retries after %s are %v", len(loads), address, list)
			}
			if len(loads) < poolDigits && len(slices.Compact(slices.Sorted(slices.Values(list[:poolDigits])))) != len(loads)+1 {
				t.Fatalf("%d machines: the retries %v lack some", len(loads), list)
			}
		}
		for _, m := range targets {
			if got, want := slots[m.Addr.String()], poolSlots*m.Load/total; math.Abs(got-want) >= 1 {
				t.Errorf("%d machines: %v has %v slots, want %v", len(loads), m.Addr, got, want)
			}
		}
		if slots[backup.Addr.String()] > 0 {
			t.Errorf("%d machines: the backup gets first tries", len(loads))
		}
	}
}

func TestPoolFilesFollowMachinesWithoutAReload(t *testing.T) {
	p := newRouteProxy(t, routeList, 0)
	p.r = p.renderer(Config{Routes: true, Proxy: p.proxy, DNS: "127.0.0.1:53"}, `{{range $name, $_ := caddy.Pools.Files}}{{$name}};{{end}}`, p.job.files[0])
	p.job = p.r.jobs[0]
	dir := poolsOf(p.path("to"))
	pathOf := func(host string) string { return filepath.Join(dir, backend.RouteLabel(route.Pattern{Host: host})) }
	await := func(host, address string) {
		t.Helper()
		routertest.Eventually(t, true, func() bool {
			_ = p.update(1) // the files show the result
			text, err := os.ReadFile(pathOf(host))
			return err == nil && strings.Contains(string(text), address) && (len(text) == 0) == (address == "")
		})
	}
	p.set("web", claiming("iad", "10.0.0.1", "web.test", "www.test"))
	await("www.test", "10.0.0.1:")
	reloads := read(p.path("reloads"))

	write(t, pathOf("ended.test"), "10.0.0.9:80")
	p.set("web", claiming("iad", "10.0.0.2", "web.test", "www.test"))
	await("web.test", "10.0.0.2:")
	await("www.test", "10.0.0.2:")
	p.set("web")
	await("web.test", "")
	if _, err := os.Stat(pathOf("ended.test")); err == nil || read(p.path("reloads")) != reloads {
		t.Errorf("the file of an ended route stays (%v), or machines have caused a reload", err)
	}

	p.refuse("web.test") // so the configuration cannot change
	p.set("web", claiming("iad", "10.0.0.3", "web.test", "new.test"))
	await("web.test", "10.0.0.3:")

	p.refuse("nothing")
	if err := os.Mkdir(pathOf("blocked.test"), 0o755); err != nil { // it cannot be replaced, as on a full disk
		t.Fatal(err)
	}
	write(t, filepath.Join(pathOf("blocked.test"), "file"), "")
	p.set("api", claiming("iad", "10.0.0.4", "blocked.test"))
	p.set("web", claiming("iad", "10.0.0.5", "web.test"))
	await("web.test", "10.0.0.5:")
	p.wantAlarm("cannot write in directory " + dir)
	if text := read(p.path("proxy")); strings.Contains(text, "blocked.test") {
		t.Errorf("the proxy has a route without its file: %s", text)
	}
}
