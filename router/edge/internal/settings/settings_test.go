package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dirWith(t *testing.T, files map[string]string) *Dir {
	d := New(t.TempDir())
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(d.path, name), []byte(text), 0o600))
	}
	return d
}

func tableOf(patterns ...string) *route.Table {
	var routes []route.Route
	for _, text := range patterns {
		p, _ := route.ParsePattern(text)
		routes = append(routes, route.Route{Pattern: p, App: "web"})
	}
	return route.NewTable("", routes, nil)
}

func TestAFileCoversAllURLsOfItsPattern(t *testing.T) {
	s := dirWith(t, map[string]string{
		"shop.test.conf": "login\n", "shop.test+api+open.conf": "", "_.w.test.conf": "staff", "one.w.test+x.conf": "x", "unused.test.conf": "",
	}).Read()
	var routes []route.Route
	for text, app := range map[string]string{"shop.test": "web", "shop.test/api": "api", "*.w.test": "wild", "own.w.test": "own"} {
		p, _ := route.ParsePattern(text)
		routes = append(routes, route.Route{Pattern: p, App: app})
	}
	table := route.NewTable("", routes, nil)
	if unused := s.Unused(table); len(unused) != 1 || filepath.Base(unused[0]) != "unused.test.conf" {
		t.Errorf("unused: %v", unused)
	}
	var got []string
	for _, site := range s.Split(table.Sites()) {
		for _, r := range site.Routes {
			got = append(got, site.Host+r.Path+" "+r.App+":"+s.For(site.Host, r.Path).Text)
		}
	}
	want := []string{
		"*.w.test wild:staff", "one.w.test/x wild:x", "one.w.test wild:staff", "own.w.test own:staff",
		"shop.test/api/open api:", "shop.test/api api:login", "shop.test web:login",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("routes (-want +got):\n%s", diff)
	}
}

func TestNoLoginIsLostSilently(t *testing.T) {
	d := dirWith(t, map[string]string{
		"good.test.conf": "login", "yaml.test.yml": "a: [", "twice.test.conf": "", "twice.test.cfg": "", "misnamed.test": "",
		"README": "", "good.test.conf~": "", "good.htpasswd": "",
	})
	must(t, os.Symlink("nowhere", filepath.Join(d.path, "link.test.conf")))
	s := d.Read()
	for _, host := range []string{"yaml.test", "twice.test", "link.test"} {
		if s.For(host, "/a").Err == nil {
			t.Errorf("%s is open", host)
		}
	}
	if len(s.Problems(tableOf())) != 4 || d.Read() != s {
		t.Errorf("want 4 problems, and the same set again: %v", s.Problems(tableOf()))
	}
	if unreadable := New(filepath.Join(d.path, "README")).Read(); unreadable.For("any.test", "").Err == nil {
		t.Error("a route is open although its settings are unknown")
	}
	must(t, os.RemoveAll(d.path))
	if s := d.Read(); s.For("good.test", "").Text != "login" || len(s.Problems(tableOf())) != 1 {
		t.Errorf("want the last settings and one problem: %v", s.Problems(tableOf()))
	}
}

func TestRoutesAreClosedUntilTheDirectoryExists(t *testing.T) {
	d := New(filepath.Join(t.TempDir(), "not-mounted"))
	if s := d.Read(); s.For("a.test", "") == nil || len(s.Problems(tableOf())) != 1 {
		t.Errorf("want a closed route and one problem: %v", s.Problems(tableOf()))
	}
	must(t, os.Mkdir(d.path, 0o700))
	for _, s := range []*Set{d.Read(), New("").Read()} {
		if s.For("a.test", "") != nil || len(s.Problems(tableOf())) != 0 {
			t.Errorf("want an open route and no problem: %v", s.Problems(tableOf()))
		}
	}
}

func TestALoginHoldsWhileItsFileIsRewritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dirWith(t, map[string]string{"a.test.conf": "login", "a.test": "a draft"})
		path := d.Read().For("a.test", "").Path
		want := func(text string) {
			t.Helper()
			if f := d.Read().For("a.test", ""); f == nil || f.Text != text {
				t.Fatalf("got %+v, want %q", f, text)
			}
			time.Sleep(patience.SettingsGone)
		}
		must(t, os.Remove(path))
		want("login")
		must(t, os.WriteFile(path, []byte("new login"), 0o600))
		want("new login")
		must(t, os.Truncate(path, 0))
		want("new login")
		want("")
	})
}

func TestAClosedRouteStaysClosedWhileItsFileGetsAnExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dirWith(t, map[string]string{"a.test": "login"})
		path := d.Read().For("a.test", "").Path
		wantClosed := func(when string) {
			t.Helper()
			if f := d.Read().For("a.test", ""); f == nil || f.Err == nil {
				t.Errorf("%s, the route is open: %+v", when, f)
			}
		}
		must(t, os.Remove(path))
		wantClosed("with neither name")
		must(t, os.WriteFile(path+".conf", nil, 0o600))
		wantClosed("before the new file is written")
		must(t, os.WriteFile(path+".conf", []byte("login"), 0o600))
		if f := d.Read().For("a.test", ""); f == nil || f.Text != "login" {
			t.Errorf("got %+v, want the login at once", f)
		}
	})
}

func TestAFileWithoutAnExtensionClosesItsRouteButABackupDoesNot(t *testing.T) {
	table := tableOf("blog.test", "blog.test/api", "*.w.test", "intranet", "shop.md")
	const ignored, closes = "are ignored", "answers 503"
	for _, tc := range []struct{ names, closed, problem string }{ // names are separated by commas
		{"blog.test", "blog.test/api blog.test", closes},
		{"Blog.Test", "blog.test/api blog.test", closes},
		{"blog.test.", "blog.test/api blog.test", closes},
		{"blog.test ", "blog.test/api blog.test", closes},
		{"blog.test,blog.test.conf.bak", "blog.test/api blog.test", closes},
		{"blog.test,blog.test+api.conf", "blog.test", closes},
		{"blog.test+api,blog.test.conf", "blog.test/api", closes},
		{"blog.test+wp-login.php", "blog.test/wp-login.php", closes},
		{"blog.test+admin.users,blog.test+admin.conf", "blog.test/admin.users", closes}, // no name tells it from /admin.php
		{"blog.test+api.txt", "blog.test/api.txt", closes},
		{"_.w.test", "*.w.test", closes},
		{"one.w.test", "one.w.test", closes},
		{"intranet", "intranet", closes},
		{"shop.md", "shop.md", closes},

		{"blog.test,blog.test.conf", "", ignored},
		{"other.test", "", ignored},
		{"blog.test.txt", "", ignored},
		{"blog.test.users,blog.test+api.conf", "", ignored}, // the password file of that login
		{"blog.test.conf.off", "", ignored},
		{"blog.test.conf.save,blog.test.conf.1,blog.test.conf.dpkg-old,blog.test.BAK,_.w.test.conf.rpmsave", "", ignored},
		{"blog.test+api.conf.save,blog.test+api.conf-2030-01-01,blog.test+api.CONF.BAK", "", ignored},
		{"blog.test copy.conf,blog.test (1).conf,blog.test - Copy", "", ignored},

		{"blog.test.CONF,blog.test+api.conf ", "", ""},
		{"blog.test.bak,blog.test+api.old,blog.test~,#blog.test#,.blog.test.swp,._blog.test,blog.test.conf.disabled", "", ""},
		{"README,README.md,blog.test.md,blog.test.htpasswd,blog.test+api.htpasswd,.DS_Store", "", ""},
	} {
		files := map[string]string{}
		for name := range strings.SplitSeq(tc.names, ",") {
			files[name] = "login"
		}
		s := dirWith(t, files).Read()
		var closed []string
		for _, site := range s.Split(table.Sites()) {
			for _, r := range site.Routes {
				if f := s.For(site.Host, r.Path); f != nil && f.Err != nil {
					closed = append(closed, site.Host+r.Path)
				}
			}
		}
		if got := strings.Join(closed, " "); got != tc.closed {
			t.Errorf("%q closes %q, want %q", tc.names, got, tc.closed)
		}
		problems := s.Problems(table)
		if (len(problems) == 0) != (tc.problem == "") || !strings.Contains(fmt.Sprint(problems), tc.problem) {
			t.Errorf("%q has the problems %v, want %q", tc.names, problems, tc.problem)
		}
		if unused := s.Unused(table); len(unused) > 0 {
			t.Errorf("%q: unused: %v", tc.names, unused)
		}
	}
}
