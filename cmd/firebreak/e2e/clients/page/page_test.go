//go:build integration

package page

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/devcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// devFleet is a running firebreak dev.
type devFleet struct {
	t   *testing.T
	dir string
	url string // of the page
}

// command runs firebreak in this process.
func command(ctx context.Context, args ...string) (string, int) {
	var out bytes.Buffer
	code := cli.Main(ctx, cli.Config{Args: args, In: strings.NewReader(""), Out: &out, Err: &out, Version: "test", Extra: []*cobra.Command{devcmd.Command("test"), run.Command("test")}})
	return out.String(), code
}

func startDev(t *testing.T, args ...string) *devFleet {
	t.Helper()
	parent, err := os.MkdirTemp("", "page") // the paths of sockets are short
	if err != nil {
		t.Fatal(err)
	}
	f := &devFleet{t: t, dir: filepath.Join(parent, "dev")}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan string, 1)
	go func() {
		out, _ := command(ctx, append([]string{"dev", "--data", f.dir, "--requests", "off"}, args...)...)
		ended <- out
	}()
	t.Cleanup(func() {
		stop()
		if out := <-ended; t.Failed() {
			t.Log(out)
		}
		_ = os.RemoveAll(parent)
	})
	harness.Await(t, "dev is ready", func() error {
		if len(ended) > 0 {
			t.Fatal("dev has ended") // the cleanup logs its output
		}
		d, err := devfile.Read(f.dir)
		if err == nil {
			f.url = "http://" + d.Of("router")[0].HTTP
		}
		return err
	})
	return f
}

// succeeds runs a command once, and returns its output. The command has to succeed.
func succeeds(t *testing.T, args ...string) string {
	t.Helper()
	out, code := command(t.Context(), args...)
	if code != 0 {
		t.Fatalf("firebreak %s: exit code %d\n%s", strings.Join(args, " "), code, out)
	}
	return out
}

// run runs a command on the fleet.
func (f *devFleet) run(args ...string) string {
	f.t.Helper()
	return succeeds(f.t, args...)
}

// ctl breaks and heals.
func (f *devFleet) ctl(words ...string) string {
	f.t.Helper()
	return f.run(append([]string{"dev", "ctl", "--data", f.dir}, words...)...)
}

// figures waits until dev runs all machines of the trace, which start after the fleet is ready. It
// returns a match for each region, with its name, its nodes and its machines.
func (f *devFleet) figures() (regions [][]string) {
	f.t.Helper()
	line := regexp.MustCompile(`(?m)^ +(\w+) +(\d+)/\d+ +(\d+) `)
	eventually(f.t, "dev runs all machines", func() (string, bool) {
		status := f.ctl("status")
		regions = line.FindAllStringSubmatch(status, -1)
		total := 0
		for _, m := range regions {
			n, _ := strconv.Atoi(m[3]) // it has only digits
			total += n
		}
		return status, total == tracedMachines
	})
	return regions
}

// until waits for an expression of JavaScript to be true in the page.
func (b *browser) until(what, expression string) {
	b.t.Helper()
	if text := b.within(80*time.Second, expression); text != "" {
		b.t.Fatalf("the page does not show %s:\n%s", what, text)
	}
}

// within returns the page's text if an expression of JavaScript is not true in time.
func (b *browser) within(limit time.Duration, expression string) (text string) {
	b.t.Helper()
	b.eval(fmt.Sprintf(`new Promise(done => {
		const begun = Date.now();
		const look = () => {
			let is = false;
			try { is = %s; } catch (err) { is = false; }
			if (is) done('');
			else if (Date.now() - begun > %d) done(document.title + '\n' + document.body.innerText);
			else setTimeout(look, 50);
		};
		look();
	})`, expression, limit.Milliseconds()), &text)
	return text
}

// shows waits for a text in the page.
func (b *browser) shows(text string) {
	b.t.Helper()
	b.until(text, has(text))
}

func has(text string) string {
	return fmt.Sprintf("document.getElementById('main').innerText.includes(%s)", quote(text))
}

// visit opens a page that has a text, as a person does: one that asks once, when a
// region was late, is opened again.
func (b *browser) visit(url, text string) {
	b.t.Helper()
	for range 4 {
		b.open(url)
		if b.within(20*time.Second, has(text)) == "" {
			return
		}
	}
	b.shows(text)
}

func quote(s string) string {
	out, _ := json.Marshal(s) // a string is always JSON
	return string(out)
}

const axe = "../../../../../.tools/axe/node_modules/axe-core/axe.min.js"

// readChecker returns the source of the check of accessibility.
func readChecker(t *testing.T) string {
	source, err := os.ReadFile(axe)
	if err != nil {
		need.Missing(t, "axe-core (run make deps)")
	}
	return string(source)
}

// usable checks accessibility on a desktop in light colours, and on a phone in dark ones.
func (b *browser) usable(checker string) {
	b.t.Helper()
	b.accessible(checker)
	b.look(390, 844, "dark")
	b.accessible(checker)
	var wide string
	if b.eval("document.documentElement.scrollWidth > 391 ? location.pathname : ''", &wide); wide != "" {
		b.t.Errorf("%s is wider than a phone", wide)
	}
	b.look(1240, 900, "light")
}

// accessible fails the test if a check of accessibility finds anything.
func (b *browser) accessible(checker string) {
	b.t.Helper()
	for _, one := range b.barriers(checker) {
		var at string
		b.eval("location.pathname", &at)
		b.t.Errorf("%s: %s", at, one)
	}
}

// barriers returns what a check of accessibility finds.
func (b *browser) barriers(checker string) (found []string) {
	b.t.Helper()
	if checker == "" {
		return nil
	}
	var loaded bool
	b.eval("'axe' in window", &loaded)
	if !loaded {
		b.eval("(0, function() {"+checker+"}).call(window); 0", nil)
	}
	b.eval(`axe.run(document, {resultTypes: ['violations']}).then(r => r.violations.map(v =>
		v.id + ': ' + v.help + ': ' + v.nodes.map(n => n.target + ' ' + n.failureSummary).join('; ')))`, &found)
	return found
}

const tracedMachines = 40

// trace is machines that are there from the start, and stay.
func trace(t *testing.T) string {
	var b strings.Builder
	b.WriteString("id,app,create,delete\n")
	for i := range tracedMachines {
		fmt.Fprintf(&b, "m-%d,%s,,\n", i, []string{"web", "api", "worker"}[i%3])
	}
	path := filepath.Join(t.TempDir(), "trace.csv")
	if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// What users may write.
var wild = []string{`<img src=x onerror=document.title='hacked'>`, `"a" & 'b' \ ../..`, "\u202eevil", "日本語", strings.Repeat("x", 128)}

func TestEveryPageShowsWhatIsTrue(t *testing.T) {
	b := openBrowser(t)
	checker := readChecker(t)
	f := startDev(t, "--regions", "ams,iad", "--workers", "2", "--globals", "1", "--traffic", "off", "--trace", trace(t), "--trace-columns", "id=id,app=app,create=create,delete=delete")
	b.look(1240, 900, "light")
	b.open(f.url)
	b.shows(alarm.Calm)

	// The figures of each region are those of dev.
	for _, m := range f.figures() {
		b.until("the machines of "+m[1], fmt.Sprintf("document.querySelector('[data-key=%s] .contents').textContent.startsWith('%s machines')", m[1], m[3]))
		b.until("the nodes of "+m[1], fmt.Sprintf("document.querySelectorAll('[data-key=%s] .host.is-up').length === %s", m[1], m[2]))
	}
	b.accessible(checker)
	b.eval("document.body.append(Object.assign(new Image(), {id: 'planted'})), 0", nil)
	if checker != "" && len(b.barriers(checker)) == 0 {
		t.Error("the check of accessibility does not notice an image without a text")
	}

	var hell strings.Builder
	for _, id := range wild { // with an address: an app without any is an alarm after a minute
		line, _ := json.Marshal(map[string]any{"id": id, "app": "hell", "addresses": []string{"127.0.0.1"}, "image": id, "metadata": map[string]string{"text": strings.Repeat("</pre><b>", 400)}})
		hell.Write(append(line, '\n'))
	}
	hell.WriteString(`{"id": "sick", "app": "hell", "addresses": ["127.0.0.1"], "health": "failing"}` + "\n")
	hell.WriteString(`{"id": "idle", "app": "hell", "addresses": ["127.0.0.1"]}` + "\n")
	file := filepath.Join(t.TempDir(), "hell.ndjson")
	if err := os.WriteFile(file, []byte(hell.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	f.run("machine", "publish", "-f", file, "--dev", f.dir, "--node", "ams/ams-1")
	f.run("machine", "drain", "idle", "--dev", f.dir, "--node", "ams/ams-1")
	b.listsApp(f, `^helldegraded5 of 6 1 failing, 1 out of serviceams 5 of 6`, `hell 7 ams 5 of 6 \(1 out of service\)`)

	pages := []struct{ path, text string }{
		{"/app/web", "14 machines in 2 regions. All of them can take traffic."},
		{"/app/web?edge=edge-iad-1", "home, and at least half of its machines are healthy"},
		{"/app/hell", wild[0]},
		{"/machine?id=sick", "is a last resort at most: its health is failing"},
		{"/machine?id=idle", "firebreak machine undrain idle"},
		{"/app/wbe", "Similar names: web."},
		{"/apps", "worker"},
		{"/apps?name=we", "web"},
		{"/machine?id=m-1", "for app api."},
		{"/machine?id=" + "%3Cimg%20src%3Dx%20onerror%3Ddocument.title%3D%27hacked%27%3E", wild[0]},
		{"/machine?id=nosuch", "No worker in any region has this machine."},
		{"/region/ams", "ams-2"},
		{"/region/amz", "There is no region amz"},
		{"/node/ams/ams-1", "Replication lag\nnone"},
		{"/edges", "edge-iad-1"},
		{"/hosts", "edge-iad-1"},
		{"/routes?url=nosuch.example.com", "the answer is 404"},
		{"/node/ams/ams-9", "has no node"},
		{"/node/global/global-1", "Directory rows by region"},
		{"/node/router/router-1", "Last contact with it"},
		{"/sql", "from 2 regions"},
		{"/sql?q=SELECT+id+FROM+fleet_machines+WHERE+app%3D%27hell%27", wild[0]},
		{"/sql?q=DELETE+FROM+fleet_machines", "read"},
		{"/nodes", "Similar pages: node"},
	}
	for _, p := range pages {
		b.visit(f.url+p.path, p.text)
		b.usable(checker)
	}
	for _, path := range []string{"/node/ams/ams-1", "/node/global/global-1", "/node/router/router-1"} {
		b.visit(f.url+path, "Last fsync")
	}
	var title string
	if b.eval("document.title", &title); strings.Contains(title, "hacked") {
		t.Error("a name of a machine did something")
	}
	b.mergesSQL(f.url)
	b.keyboard(f.url)
	for _, err := range b.alarms() {
		if !strings.Contains(err, "404") && !strings.Contains(err, "400") { // which these pages ask for
			t.Errorf("the page complains: %s", err)
		}
	}
	b.worksBehindAProxy(f)
	b.timesAChange(f, checker)
	b.regionGoesAndComes(f)
	b.showsADrain(f)
}

// timesAChange changes a machine of an app that the edges of dev watch, until one of them has been
// asked to confirm a change.
func (b *browser) timesAChange(f *devFleet, checker string) {
	b.t.Helper()
	const most = 500
	file := filepath.Join(b.t.TempDir(), "timed.ndjson")
	b.open(f.url + "/region/iad")
	for n, shown := 0, false; !shown; n++ {
		if n == most {
			b.t.Fatalf("the page shows no time of each tier after %d changes", n)
		}
		if err := os.WriteFile(file, fmt.Appendf(nil, `{"id":"timed","app":"web","addresses":["127.0.0.1"],"image":"%d"}`, n), 0o600); err != nil {
			b.t.Fatal(err)
		}
		f.run("machine", "publish", "-f", file, "--dev", f.dir, "--node", "iad/iad-2")
		b.eval(`['region', 'router', 'edge', 'total'].every(tier => /^\d/.test(document.querySelector('tr[data-key=' + tier + '] td')?.innerText))`, &shown)
	}
	b.accessible(checker)
}

// refusing is a proxy that serves a router below /fleet/ and wants a token. The first
// question without one is refused at once, the others only after the token has come.
func refusing(t *testing.T, router string, keepPath bool) (address string) {
	target, err := url.Parse(router)
	if err != nil {
		t.Fatal(err)
	}
	first, typed := make(chan struct{}, 1), make(chan struct{})
	first <- struct{}{}
	signIn := sync.OnceFunc(func() { close(typed) })
	proxy := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		if !keepPath {
			r.Out.URL.Path, r.Out.URL.RawPath = strings.TrimPrefix(r.In.URL.Path, "/fleet"), ""
		}
		r.SetURL(target)
	}}
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasPrefix(r.URL.Path, "/fleet/"):
			http.NotFound(w, r)
			return
		case !strings.HasPrefix(r.URL.Path, "/fleet/api/"):
		case r.Header.Get("Authorization") == "Bearer right":
			signIn()
		default:
			select {
			case <-first:
			case <-typed:
			case <-r.Context().Done():
			}
			http.Error(w, "a token is wanted", http.StatusUnauthorized)
			return
		}
		proxy.ServeHTTP(w, r)
	})) + "/fleet/"
}

// worksBehindAProxy opens the page below a path, and signs in once.
func (b *browser) worksBehindAProxy(f *devFleet) {
	b.t.Helper()
	for _, keepPath := range []bool{false, true} {
		at := refusing(b.t, f.url, keepPath)
		b.open(at)
		b.until("a question for the token", "document.querySelectorAll('dialog[open]').length === 1")
		b.eval("document.getElementById('token').value = 'right'; document.querySelector('dialog button').click()", nil)
		b.shows(alarm.Calm)
		b.until("the fleet's name, and that it is live", "document.getElementById('fleet').innerText !== '' && document.getElementById('live').innerText === 'Live'")
		b.eval("document.querySelector('nav a[href$=apps]').click()", nil)
		b.until("the apps", "document.querySelector('h1').innerText === 'Apps' && document.querySelector('table a') !== null")
		b.eval("document.querySelector('[data-key=api] a').click()", nil)
		b.shows("All of them can take traffic.")
		b.must("Page.reload", nil, nil)
		b.shows("All of them can take traffic.")
		b.until("its style and mark", "document.querySelector('.brand img').naturalWidth > 0 && document.styleSheets[0].cssRules.length > 9")
		b.eval("sessionStorage.clear()", nil)
	}
	b.alarms() // refusals are errors to a browser
}

// keyboard goes from the overview to an app without a mouse.
func (b *browser) keyboard(url string) {
	b.t.Helper()
	b.open(url)
	b.shows("Global nodes and routers")
	b.press("Tab", 9, "")
	b.until("that one can skip to the content", "document.activeElement.className === 'skip'")
	for range 8 {
		b.press("Tab", 9, "")
	}
	b.until("the search as ninth stop", "document.activeElement.id === 'find-text'")
	b.must("Input.insertText", map[string]any{"text": "worker"}, nil)
	b.press("Enter", 13, "\r")
	b.shows("App worker")
	b.until("that the new page is where the keyboard is", "document.activeElement.id === 'main'")
}

// hurt is that the page begins with a region that is down.
func hurt(region string) string {
	return fmt.Sprintf("document.querySelector('h1').innerText.includes('region %s')", region)
}

// regionGoesAndComes looks on while a region is killed and healed.
func (b *browser) regionGoesAndComes(f *devFleet) {
	b.t.Helper()
	b.open(f.url)
	b.shows(alarm.Calm)
	f.ctl("kill", "region", "ams")
	b.until("what is hurt", hurt("ams"))
	b.until("its nodes as unreachable", "document.querySelectorAll('[data-key=ams] .host.is-unknown').length === 2 && document.querySelectorAll('[data-key=iad] .host.is-up').length === 2")
	b.listsApp(f, `^hellunreachable.*webunknown.*ams unknown`,
		`hell at least 1 ams unknown .*web at least \d+ ams, iad \d+ of \d+ \(ams unknown\)`)
	b.open(f.url + "/app/web")
	b.shows("This answer is incomplete.")
	b.visit(f.url+"/sql", "from 1 of 2 regions")
	b.open(f.url)
	b.until("what is hurt", hurt("ams"))
	f.ctl("heal")
	b.shows(alarm.Calm)
	b.until("the outage on the timeline", "/region ams\\s+cleared after/.test(document.querySelector('.events').innerText)")
	b.until("its nodes again", "document.querySelectorAll('.region .host.is-up').length === 4")
}

// showsADrain follows the report of a real edge to its arrow, and the arrow to its cause.
func (b *browser) showsADrain(f *devFleet) {
	b.t.Helper()
	f.run("drain", "iad", "--dev", f.dir)
	b.until("the arrow", "/^The edges of iad send 100 % of \\w+ to ams/.test(document.querySelector('.arrow title').textContent)")
	b.hasTexts(".is-drained .name", "iad")
	b.follows(".arrow")
	b.shows("Its home is iad.")
}
