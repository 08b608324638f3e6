package template

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestFilesOfOneProxyShareAReloadOrACheckInPlace(t *testing.T) {
	var got []string
	for _, g := range byProxy([]Spec{
		{To: "a", Check: "nginx -t"}, {To: "b", Reload: "nginx -s reload"}, {To: "c"}, {To: "d"},
		{To: "e", Check: "haproxy -c -f {}", Reload: "one"}, {To: "f", Check: "haproxy -c -f {}", Reload: "two"}, {To: "g", Reload: "one"},
		{To: "h", Check: "nginx -t", Reload: "nginx -s reload"},
	}) {
		names := ""
		for _, s := range g {
			names += s.To
		}
		got = append(got, names)
	}
	if want := "[abh c d eg f]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// pair is a proxy with the files a and b. Its commands run in their directory.
type pair struct {
	t   *testing.T
	dir string
	job *job
}

func newPair(t *testing.T, a, b Spec) *pair {
	p := &pair{t: t, dir: t.TempDir()}
	t.Chdir(p.dir)
	a.From, a.To, b.From, b.To = "a.tmpl", "a", "b.tmpl", "b"
	r, err := New(Config{Templates: []Spec{a, b}})
	if err != nil || len(r.jobs) != 1 {
		t.Fatal(err)
	}
	p.job = r.jobs[0]
	return p
}

// update renders two texts at a time, and checks the texts of the files and of all reloads.
func (p *pair) update(at time.Duration, a, b, want string, fails bool) {
	p.t.Helper()
	write(p.t, "a.tmpl", a)
	write(p.t, "b.tmpl", b)
	err := errors.Join(p.job.update(p.t.Context(), time.Unix(0, 0).Add(at))...)
	if got := read("a") + " " + read("b") + " " + read("told"); got != want || (err != nil) != fails {
		p.t.Errorf("after %s and %s: %q, want %q; error: %v", a, b, got, want, err)
	}
}

const tell = `! grep -q x a && cat a b >>told`

func TestFilesOfOneProxyChangeTogether(t *testing.T) {
	for name, specs := range map[string][2]Spec{
		"one check":        {{Check: "cmp a b", Reload: tell}, {Check: "cmp a b", Reload: tell}},
		"one has a reload": {{Check: "cmp a b"}, {Check: "cmp a b", Reload: tell}},
		"one has a check":  {{Check: "cmp {} b", Reload: tell}, {Reload: tell}},
		"checks of copies": {{Check: "cmp {} b", Reload: tell}, {Check: "cmp a {}", Reload: tell}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, specs[0], specs[1])
			p.update(0, "1", "1", "1 1 11", false)
			p.update(time.Hour, "2", "2", "2 2 1122", false)
			p.update(2*time.Hour, "3", "4", "2 2 1122", true)
			p.update(3*time.Hour, "2", "4", "2 2 1122", true)
			p.update(4*time.Hour, "3", "{{end}}", "2 2 1122", true)
			p.update(5*time.Hour, "x", "x", "2 2 1122", true) // the reload fails
			p.update(6*time.Hour, "5", "5", "5 5 112255", false)
			if hidden, _ := filepath.Glob(".*"); len(hidden) > 0 {
				t.Errorf("left over: %q", hidden)
			}
		})
	}
}

func TestFirstFilesStayWithTheFilesThatTheyWereCheckedWith(t *testing.T) {
	spec := Spec{Check: "cmp a b", Reload: tell}
	p := newPair(t, spec, spec)
	write(t, "a", "old")
	p.update(0, "x", "x", "x x absent", true)
	p.update(0, "1", "2", "x x absent", true)
}

func TestReloadsKeepTheirIntervalAndChecksDoNotWait(t *testing.T) {
	p := newPair(t, Spec{Check: "cmp a b", Reload: tell, MinInterval: time.Hour}, Spec{Reload: tell})
	p.update(0, "1", "1", "1 1 11", false)
	p.update(time.Minute, "2", "2", "2 2 11", false)
	p.update(2*time.Minute, "3", "4", "1 1 11", true)
	p.update(3*time.Minute, "5", "5", "5 5 11", false)
	p.update(2*time.Hour, "5", "5", "5 5 1155", false)
}

func TestWithoutAReloadWritesKeepTheInterval(t *testing.T) {
	p := newPair(t, Spec{Check: "true", MinInterval: time.Hour}, Spec{Check: "true"})
	p.update(0, "1", "1", "1 1 absent", false)
	p.update(time.Minute, "2", "1", "1 1 absent", false)
	p.update(2*time.Hour, "2", "1", "2 1 absent", false)
}

func TestAPostponedReloadComesWithoutAnotherChange(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.running("", Spec{Reload: "cat " + f.path("to") + " >>" + f.path("reloads"), MinInterval: time.Second})
	f.set("web", healthy("iad", "a", "10.0.0.2"))
	f.await("reloads", "10.0.0.1;10.0.0.2;")
}

func TestAliveDoesNotWaitForAPostponedReload(t *testing.T) {
	t.Parallel()
	f := start(t)
	r := f.running("", Spec{Check: "! grep -q 66 {}", Reload: "true", MinInterval: time.Hour})
	for address, refused := range map[string]bool{"10.0.0.2": false, "10.0.0.66": true} {
		f.set("web", healthy("iad", "a", address))
		if err := f.alive(r); err != nil || refuses(r, "web") != refused {
			t.Errorf("%s: error %v, refused %t", address, err, refuses(r, "web"))
		}
	}
}

func TestFilesOfOneProxyShowTheSameMachines(t *testing.T) {
	f := start(t)
	f.set("web", healthy("iad", "a", "10.0.0.1"))
	routertest.Located(t, f.catalog, "web")
	j := f.renderer(Config{}, addresses, Spec{To: f.path("to")}).jobs[0]
	target := j.targets[0]
	seen := j.newSnapshot()
	render := func() string {
		text, _ := target.inputs.render(t.Context(), target.From, seen)
		return string(text)
	}
	routertest.Eventually(t, "web: 10.0.0.1:80;", render)
	f.set("web")
	f.set("new", healthy("iad", "a", "10.0.0.2"))
	if got := render(); got != "web: 10.0.0.1:80;" {
		t.Errorf("the second file has %q", got)
	}
}

func TestAWatchedDirectoryNeverHasAnUncheckedCopy(t *testing.T) {
	t.Chdir(t.TempDir())
	if _, err := installer("routes.yml", "grep -q new {} && ! grep -rq new .", "").install(t.Context(), "new"); err != nil {
		t.Error(err)
	}
}

func TestAnUncheckedFileComesBackBesideAFirstFile(t *testing.T) {
	p := newPair(t, Spec{Reload: tell}, Spec{Reload: tell})
	write(t, "a", "old")
	p.update(0, "x", "1", "old 1 absent", true)
}

func TestAnEmptyFileComesBack(t *testing.T) {
	spec := Spec{Check: "! grep -q bad b", Reload: tell, MinInterval: time.Hour}
	p := newPair(t, spec, spec)
	p.update(0, "1", `{{""}}`, "1  1", false)
	p.update(time.Minute, "1", "2", "1 2 1", false)
	p.update(2*time.Minute, "1", "bad", "1 \n 1", true)
}

func TestPostponedFilesComeBackTogether(t *testing.T) {
	spec := Spec{Check: "cmp a b", Reload: tell, MinInterval: time.Hour}
	p := newPair(t, spec, spec)
	p.update(0, "1", "1", "1 1 11", false)
	p.update(time.Minute, "2", "2", "2 2 11", false)
	p.update(2*time.Minute, "3", "{{end}}", "1 1 11", true)
}

func TestCopiesKeepWhatShowsTheirFormat(t *testing.T) {
	if nginx, caddy := copyName("a.conf"), copyName("Caddyfile"); nginx[0] != '.' || filepath.Ext(nginx) != ".conf" || !strings.HasPrefix(caddy, "Caddyfile.") {
		t.Error(nginx, caddy)
	}
}
