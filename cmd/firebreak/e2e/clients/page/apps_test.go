//go:build integration

package page

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// manyApps returns 10,000 apps in 30 regions. One region does not answer.
var manyApps = sync.OnceValue(func() *applist.List {
	silent := applist.Part{Region: "nrt", AtLeast: 4, Silent: true}
	good := func(i int) applist.Part {
		return applist.Part{Region: fmt.Sprintf("r%02d", i%28), Count: &apphealth.Count{Healthy: 3}}
	}
	inFra := func(c apphealth.Count) applist.Part { return applist.Part{Region: "fra", Count: &c} }
	parts := map[string][]applist.Part{
		"web":   {inFra(apphealth.Count{Failing: 6})},
		"tokyo": {silent},
		"shop":  {silent, inFra(apphealth.Count{Healthy: 1, Failing: 3, HostDown: 2})},
		"rival": {inFra(apphealth.Count{Healthy: 5, Failing: 1, OutOfService: 1})},
		"mail":  {good(0), silent},
		"blog":  {inFra(apphealth.Count{Healthy: 2, Starting: 2})},
	}
	for i := range 28 {
		parts["shop"] = append(parts["shop"], good(i))
	}
	for i := 1; len(parts) < 10_000; i++ {
		parts[fmt.Sprint("app-", i)] = []applist.Part{good(i), good(i + 1), good(i + 2)}
	}
	return &applist.List{Apps: applist.Rank(parts, overview.CompareNames), Coverage: coverage.ByRegion{{Region: "nrt", State: coverage.Unreachable}}}
})

func serveManyApps(w http.ResponseWriter, r *http.Request) {
	q := applist.Query{Name: r.FormValue("name"), Status: applist.Status(r.FormValue("status"))}
	q.Offset, _ = strconv.Atoi(r.FormValue("offset"))
	q.Limit, _ = strconv.Atoi(r.FormValue("limit"))
	_ = json.NewEncoder(w).Encode(manyApps().Page(q))
}

// shootOnRequest writes screenshots of a phone, and of a desktop with and without colour, if the flag -shots is set.
func (b *browser) shootOnRequest(name string) {
	if *shots == "" {
		return
	}
	b.look(390, 1100, "dark")
	b.wait(time.Second)
	b.shoot(filepath.Join(*shots, name+"-phone.png"), false)
	b.look(1240, 900, "light")
	b.wait(time.Second)
	b.shoot(filepath.Join(*shots, name+".png"), false)
	b.must("Emulation.setEmulatedVisionDeficiency", map[string]any{"type": "achromatopsia"}, nil)
	b.shoot(filepath.Join(*shots, name+"-grey.png"), false)
	b.must("Emulation.setEmulatedVisionDeficiency", map[string]any{"type": "none"}, nil)
}

func (b *browser) showsManyApps(now time.Time, checker string) {
	b.t.Helper()
	b.open(cannedRouter(b.t, healthy(now, 1), past{from: now, to: now}) + "/apps")
	b.hasTexts(".filters a", "10,000 apps", "1 down", "1 unreachable", "1 short", "1 degraded", "1 unknown", "1 starting", "9,994 healthy")
	b.hasTexts("tbody tr:nth-child(-n+7)",
		"webdown0 of 6 6 failingfra 0 of 6", "tokyounreachableunknown at least 4 not countednrt unknown", "nrt unknownfra 1 of 6r00 3 of 3",
		"fra 5 of 6shop.example.com refused", "mailunknown3 of 3 at least 4 not counted", "blogstarting2 of 4", "app-1healthy9 of 9")
	b.hasTexts("[data-key=shop] :is(summary, td:last-child li)", "26 more", "shop.example.com/old vacant", "shop.example.com")
	b.hasTexts(".banner", "nrt: does not answer", "answer 503: shop.example.com/old of shop")
	b.hasTexts("tr:has(td:last-child > .quiet) th", "tokyo", "mail") // only their routes are unknown
	b.shootOnRequest("apps")
	b.click(".pages a")
	b.hasTexts("tbody tr:first-child th, .pages", "app-95", "Apps 101 to 200")

	// A click draws the new view at once, and its first requests follow before any timer.
	var requests int
	b.eval(`new Promise(done => {
		const real = fetch;
		let requests = 0;
		window.fetch = (...args) => { requests++; return real(...args); };
		Object.defineProperty(document, 'hidden', {value: true, configurable: true});
		document.querySelector('.filters a[href$=short]').click();
		setTimeout(() => done(requests));
	})`, &requests)
	if requests > 0 {
		b.t.Errorf("a hidden tab sent %d requests", requests)
	}
	b.eval("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))", nil)
	b.hasTexts("tbody th", "shop")
	b.usable(checker)

	b.eval(`(real => {
		const late = new Promise((_, fail) => { window.failRoutes = fail; });
		window.fetch = (path, options) => path === 'api/v1/routes' ? late : real(path, options);
	})(fetch)`, nil)
	b.click(".filters a[href$=down]")
	b.hasTexts("tbody td:last-child", "loading")
	b.eval("failRoutes(new Error('no answer'))", nil)
	b.hasTexts("tbody td:last-child, .apps > p", "unknown", "The routes cannot be read: no answer.")
}

// listsApp waits until the list of the page and that of the command line each match a pattern.
func (b *browser) listsApp(f *devFleet, page, line string) {
	b.t.Helper()
	b.open(f.url + "/apps")
	b.until(page, fmt.Sprintf("new RegExp(%s).test(document.querySelector('tbody').textContent)", quote(page)))
	eventually(b.t, line, func() (string, bool) {
		out, _ := command(b.t.Context(), "app", "list", "--dev", f.dir)
		return out, regexp.MustCompile(line).MatchString(strings.Join(strings.Fields(out), " "))
	})
}
