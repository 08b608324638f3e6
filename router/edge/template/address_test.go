package template

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

const ips = `{{range apps}}{{range endpoints .}}{{.IP}};{{end}}{{end}}`

// newPicky returns a proxy that refuses the addresses 10.9.*, and everything while the file broken exists.
// An empty checked means the file in its place.
func newPicky(t *testing.T, text, checked string) *weigher {
	f := start(t)
	f.set("web", healthy("iad", "a", "10.0.0.1"))
	routertest.Located(t, f.catalog, "web")
	if checked == "" {
		checked = f.path("to")
	}
	w := &weigher{f, f.renderer(Config{}, text, Spec{
		To: f.path("to"), Check: "! grep -F 10.9. " + checked + " && test ! -e " + f.path("broken"), Reload: "cp " + f.path("to") + " " + f.path("proxy"),
	})}
	t.Cleanup(w.r.jobs[0].close)
	routertest.Eventually(t, nil, w.update)
	return w
}

func TestARefusedAddressStopsOneUpdateAndThenOnlyItsMachine(t *testing.T) {
	for name, checked := range map[string]string{"check of a copy": NewFile, "check in place": ""} {
		t.Run(name, func(t *testing.T) {
			w := newPicky(t, ips, checked)
			a := healthy("iad", "a", "10.0.0.1")
			w.set("web", a, healthy("iad", "b", "10.9.0.2"), healthy("iad", "c", "10.0.0.3"))
			w.want("10.0.0.1;", "cannot update")
			w.want("10.0.0.1;10.0.0.3;", "/b of app web; fix the machine")

			w.set("api", healthy("iad", "d", "10.0.0.4"))
			w.want("10.0.0.4;10.0.0.1;10.0.0.3;", "/b of app web; fix the machine")
			w.set("web", a, healthy("iad", "b", "10.0.0.2"))
			w.want("10.0.0.4;10.0.0.1;10.0.0.2;", "")
		})
	}
}

func TestAMachineWhoseNewAddressIsRefusedLosesItsOldOne(t *testing.T) {
	w := newPicky(t, strings.Replace(ips, ";", `{{.Meta "note"}};`, 1), NewFile)
	w.set("web", healthy("iad", "a", "10.9.0.1"))
	w.want("10.0.0.1;", "cannot update")
	w.set("api", healthy("iad", "b", "10.0.0.2"))
	w.want("10.0.0.2;", "/a of app web; fix the machine")
}

func TestEachTrialOfARefusedAddressFailsAnUpdate(t *testing.T) {
	w := newPicky(t, ips, NewFile)
	a := healthy("iad", "a", "10.0.0.1")
	for range 2 {
		w.set("web", a, healthy("iad", "b", "10.9.0.2"))
		w.want("10.0.0.1;", "cannot update")
		w.set("web", a)
		w.want("10.0.0.1;", "")
	}
}

func TestABrokenProxyBlamesNoMachine(t *testing.T) {
	w := newPicky(t, ips, NewFile)
	broken := write(t, w.path("broken"), "")
	w.set("web", healthy("iad", "a", "10.0.0.1"), healthy("iad", "b", "10.0.0.2"))
	w.want("10.0.0.1;", "cannot update")
	w.want("10.0.0.1;", "cannot update")
	if err := os.Remove(broken); err != nil {
		t.Fatal(err)
	}
	w.want("10.0.0.1;10.0.0.2;", "")
}

func TestRefusedAddressesAbroadLeaveNoMachineAtHomeOut(t *testing.T) {
	p := newHomeProxy(t, 0)
	var machines []routertest.Machine
	for n := range 40 {
		machines = append(machines, healthy("iad", fmt.Sprint("h", n), fmt.Sprint("10.0.1.", n)))
	}
	p.set("api", machines...)
	machines = nil
	for n := range 40 {
		machines = append(machines, healthy("ams", fmt.Sprint("f", n), fmt.Sprint("10.9.0.", n)))
	}
	p.set("job", machines...)
	for hour := range int64(3) {
		err := p.update(hour + 1)
		if got := strings.Count(read(p.path("proxy")), "10.0.1."); got != 40 || (err == nil) != (hour > 0) {
			t.Errorf("update %d: the proxy has %d machines of api; error: %v", hour+1, got, err)
		}
	}
}
