package template

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// weighted returns machine n with a weight; an empty one is missing.
func weighted(n int, weight string) routertest.Machine {
	return healthy("iad", fmt.Sprintf("m%02d", n), fmt.Sprint("10.0.0.", n), func(m *regionv1.Machine) {
		if weight != "" {
			m.Metadata = fmt.Sprintf(`{"weight": %q}`, weight)
		}
	})
}

const weights = `{{range apps}}{{range endpoints .}}{{.Machine}}={{.Meta "weight"}};{{end}}{{end}}`

// weigher is a proxy that wants a number for each machine.
type weigher struct {
	*fixture
	r *Renderer
}

func newWeigher(t *testing.T, checked string) *weigher {
	f := start(t)
	f.set("web", weighted(1, "1"))
	f.set("api", weighted(2, "2"))
	routertest.Located(t, f.catalog, "web")
	checked = strings.ReplaceAll(checked, "TO", f.path("to"))
	w := &weigher{f, f.renderer(Config{}, weights, Spec{
		To: f.path("to"), Check: "echo >>" + f.path("checks") + "; test ! -e " + f.path("broken") + " && ! grep -E '=[^0-9]' " + checked, Reload: "cp " + f.path("to") + " " + f.path("proxy"),
	})}
	t.Cleanup(w.r.jobs[0].close)
	routertest.Eventually(t, nil, w.update)
	return w
}

func (w *weigher) update() error {
	j := w.r.jobs[0]
	err := errors.Join(j.update(w.t.Context(), j.nextReload)...)
	j.targets[0].setErr(err, time.Now())
	return err
}

// want updates the file, and checks what the proxy has and what the alarm says.
func (w *weigher) want(text, finding string) {
	w.t.Helper()
	err := w.update()
	file, proxy, alarms := read(w.path("to")), read(w.path("proxy")), strings.Join(w.r.Alarms().Texts(), "\n")
	if file != text || proxy != text || !strings.Contains(alarms, finding) || (finding == "") != (alarms == "") {
		w.t.Errorf("file %s, proxy %s, want %s\nalarms %q, want %q; error: %v", file, proxy, text, alarms, finding, err)
	}
}

func TestRefusedMetadataStopsOnlyItsMachine(t *testing.T) {
	for name, checked := range map[string]string{"check of a copy": NewFile, "check in place": "TO"} {
		t.Run(name, func(t *testing.T) {
			w := newWeigher(t, checked)
			w.set("web", weighted(1, "1"), weighted(3, "heavy"), weighted(4, "4"), weighted(5, ""))
			w.set("api", weighted(6, "6"))
			w.want("m06=6;m01=1;m04=4;", "/m03 of app web and 1 more")

			w.set("web", weighted(1, "light"), weighted(4, "5")) // a machine that has traffic keeps it
			w.want("m06=6;m01=1;m04=5;", "/m01 of app web; fix")
			w.set("api", weighted(7, "7"))
			w.want("m07=7;m01=1;m04=5;", "/m01 of app web; fix")

			w.set("web", weighted(1, "9"))
			w.want("m07=7;m01=9;", "")
		})
	}
}

func TestAMistakeInTheTemplateLeavesNoMachineOut(t *testing.T) {
	w := newWeigher(t, NewFile)
	write(t, w.path("from"), strings.Replace(weights, "=", "=w", 1))
	w.set("web", weighted(3, "3"))
	w.set("api", weighted(4, "4"))
	w.want("m02=2;m01=1;", "cannot update")
}

func TestAMachineThatMovesToARefusedAddressLosesItsOldOne(t *testing.T) {
	w := newWeigher(t, NewFile)
	write(t, w.path("from"), `{{range apps}}{{range endpoints .}}{{.Machine}}={{if eq .IP "10.0.0.3"}}bad{{else}}1{{end}};{{end}}{{end}}`)
	w.want("m02=1;m01=1;", "")
	w.set("web", healthy("iad", "m01", "10.0.0.3"))
	w.want("m02=1;", "/m01 of app web; fix")
	w.set("api", weighted(4, "4"))
	w.want("m04=1;", "/m01 of app web; fix")
	w.set("web", weighted(1, "1"))
	w.want("m04=1;m01=1;", "")
}

func TestARestartedEdgeNeverReloadsAFileWithoutItsMachines(t *testing.T) {
	w := newWeigher(t, NewFile)
	w.set("web", weighted(1, "1"), weighted(3, "3"))
	w.r = w.renderer(Config{}, weights, Spec{To: w.path("to"), Reload: "cat " + w.path("to") + " >>" + w.path("reloads") + "; echo . >>" + w.path("reloads") + "; false"})
	if err := w.update(); err == nil || read(w.path("reloads")) != "m02=2;m01=1;m03=3;.\n" {
		t.Errorf("error %v, reloads %q", err, read(w.path("reloads")))
	}
}

func TestAProxyThatRefusesEveryFileStillFailsWithoutTheChange(t *testing.T) {
	w := newWeigher(t, NewFile)
	write(t, w.path("broken"), "")
	w.set("web", weighted(1, "1"), weighted(3, "3"))
	w.want("m02=2;m01=1;", "cannot update")
	w.set("web", weighted(1, "1"))
	w.want("m02=2;m01=1;", "cannot update")
	if err := os.Remove(w.path("broken")); err != nil {
		t.Fatal(err)
	}
	w.want("m02=2;m01=1;", "")
}

func TestManyRefusedMachinesCostFewChecksAndDelayNoGoodOne(t *testing.T) {
	w := newWeigher(t, NewFile)
	machines := []routertest.Machine{weighted(1, "1")}
	for n := 10; n < 90; n++ {
		machines = append(machines, weighted(n, fmt.Sprint("w", n)))
	}
	w.set("web", machines...)
	w.set("zoo", weighted(4, "4")) // its turn comes after the bad ones
	write(t, w.path("checks"), "")
	w.want("m02=2;m01=1;m04=4;", "/m10 of app web and 79 more")
	if checks := len(read(w.path("checks"))); checks > triesFor(81)+4 {
		t.Errorf("%d checks", checks)
	}
	w.set("api", weighted(3, "3"))
	w.want("m03=3;m01=1;m04=4;", "and 79 more")
}

func TestAMachineThatAFlakyCheckHasLeftOutComesBackByItself(t *testing.T) {
	t.Parallel()
	f := start(t)
	broken := write(t, f.path("broken"), "")
	r := f.running(`{{.Meta "weight"}}`, Spec{Check: "! grep -q 10.0.0.2 {} || ! rm " + broken})
	f.set("web", weighted(2, "2"))
	f.await("to", "10.0.0.2;2")
	routertest.Eventually(t, 0, func() int { return len(r.Alarms()) })
	if read(broken) != "absent" {
		t.Error("the check has never failed")
	}
}
