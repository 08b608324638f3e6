package settings

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dirWith(t *testing.T, files map[string]string) *Dir {
	d := New(t.TempDir(), "")
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(d.path, name), []byte(text), 0o600))
	}
	return d
}

func tableOf(patterns ...string) *route.Table {
	var routes []route.Route
	for _, text := range patterns {
		p, _ := route.ParsePattern(text)
		routes = append(routes, route.Route{Pattern: p, App: text, Region: "iad"})
	}
	return route.NewTable("", routes, nil)
}

// at returns the settings of a URL whose host has a route.
func (s *Set) at(host, path string) Sum {
	p, _ := s.Match(tableOf(host), host, path)
	return p.Settings
}

func TestTheFilesThatCoverAURLAddUp(t *testing.T) {
	const marked = "# firebreak: replace\n"
	s := dirWith(t, map[string]string{
		"shop.test.cfg": "login\n", "shop.test+upload.cfg": "size", "shop.test+api+open.cfg": "", "shop.test+api+open+admin.cfg": "admin",
		"shop.test+own.cfg": marked + "own", "shop.test+hook.cfg": marked + "timeout server 1s", "shop.test+note.cfg": "# nothing",
		"shop.test+copy.cfg": "login", "_.w.test.cfg": "staff", "_.w.test+a.cfg": "a", "one.w.test.cfg": "one", "free.w.test.cfg": "",
		"solo.test+admin.cfg": marked + "admin", "unused.test.cfg": "",
	}).Read()
	table := tableOf("shop.test", "shop.test/api", "*.w.test", "solo.test")
	if unused := s.Unused(table); len(unused) != 1 || filepath.Base(unused[0]) != "unused.test.cfg" || s.Problems(table) != nil {
		t.Errorf("unused: %v; problems: %v", unused, s.Problems(table))
	}
	for url, want := range map[string]string{
		"shop.test/":               "shop.test: login",
		"shop.test/upload/x":       "shop.test: login size",
		"shop.test/UpLoad":         "shop.test: login size",
		"shop.test/uploads":        "shop.test: login",
		"shop.test/api/open/x":     "shop.test/api:",
		"shop.test/api/OPEN":       "shop.test/api: login",
		"shop.test/api/open/Admin": "shop.test/api: admin",
		"shop.test/API/open/admin": "shop.test: login admin",
		"shop.test/own":            "shop.test: own",
		"shop.test/Own":            "shop.test: closed",
		"shop.test/hook":           "shop.test: timeout server 1s",
		"shop.test/HOOK":           "shop.test: login",
		"shop.test/note":           "shop.test: login",
		"shop.test/copy":           "shop.test: login",
		"solo.test/ADMIN":          "solo.test: admin",
		"one.w.test/A":             "*.w.test: staff a one",
		"two.w.test/":              "*.w.test: staff",
		"free.w.test/a":            "*.w.test:",
	} {
		host, path, _ := strings.Cut(url, "/")
		p, _ := s.Match(table, host, "/"+path)
		text := strings.TrimPrefix(p.Settings.Text, marked)
		if p.Settings.Err != nil {
			text = "closed"
		}
		if got := strings.Join(strings.Fields(p.App+": "+text), " "); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestASumClosesIfOneFileCouldGetRoundTheOther(t *testing.T) {
	const login = "auth_basic a;\nauth_basic_user_file /f;"
	const office = "allow 10.0.0.0/8;\ndeny all;"
	for _, c := range []struct {
		extension, wider, narrower string
		closes                     bool
	}{
		{"conf", login, "client_max_body_size 1m; # satisfy any;", false},
		{"conf", login, "include proxy_params;\nrewrite ^/a(.*) $1 break;\n" + office, false},
		{"conf", "satisfy any;" + office + login, "add_header X ';';", false},
		{"conf", office, office + login, false},
		{"conf", login, "satisfy any; allow all;", true},
		{"conf", login, "add_header X y; 'satisfy' any;", true},
		{"conf", login, "return 200;", true},
		{"conf", login, "location ~ ^ { auth_basic off; }", true},
		{"conf", login, "limit_except POST { auth_basic off; }", true},
		{"conf", login, "error_page 401 = /;", true},
		{"conf", login, "rewrite ^ /open last;", true},
		{"conf", login, "include other.conf;", true},
		{"conf", "satisfy any; allow all;", login, true},
		{"conf", "gzip_types text/css", login, true}, // it would swallow the next directive
		{"conf", office, "deny all;", true},
		{"cfg", "http-request auth", "http-request allow", false},
		{"cfg", "http-request allow if { src ::1 }\nhttp-request auth", "timeout server 1s", false},
		{"cfg", "  http-request  allow", "http-request auth", true},
		{"cfg", "acl in src ::1\nhttp-request auth unless in", "acl in always_true", true},
		{"caddy", "basicauth {\n}", "respond 200", false},
		{"caddy", "respond /x 403", "basicauth {\n}", false},
		{"caddy", "import login", "request_body {\n max_size 1MB\n}", false},
		{"caddy", "reverse_proxy other:80", "basicauth {\n}", true},
	} {
		s := dirWith(t, map[string]string{"a.test." + c.extension: c.wider, "a.test+b." + c.extension: c.narrower}).Read()
		problems := fmt.Sprint(s.Problems(tableOf("a.test")))
		namesBoth := strings.Contains(problems, "a.test."+c.extension) && strings.Contains(problems, "a.test+b."+c.extension)
		if closes := s.at("a.test", "/b").Err != nil; closes != c.closes || namesBoth != c.closes || s.at("a.test", "/").Err != nil {
			t.Errorf("%q and %q: closed %t, with the problems %s", c.wider, c.narrower, closes, problems)
		}
	}
}

func TestNginxGetsARepeatedLoginOnce(t *testing.T) {
	s := dirWith(t, map[string]string{"a.test.conf": "auth_basic a; expires 1h;", "a.test+b.conf": "auth_basic a;\ngzip on;"}).Read()
	if diff := cmp.Diff("auth_basic a;\nexpires 1h;\ngzip on;", s.at("a.test", "/b").Text); diff != "" {
		t.Error(diff)
	}
}

func TestCertbotsRecipeIsAnExemptionThatRefusesNoOddPath(t *testing.T) {
	for text, isRecipe := range map[string]bool{
		"location ~ ^ { root /var/www/certbot; }\n": true, "location ~ ^ { proxy_pass http://a; }": false, "expires 1h;": false,
	} {
		s := dirWith(t, map[string]string{"a.test.conf": "deny all;", "a.test+.well-known+acme-challenge.conf": text}).Read()
		exempt := len(s.at("a.test", challengePath+"/x").Files) == 1
		if mixed := s.Sites(tableOf("a.test"))[0].Mixed(); exempt != isRecipe || mixed == isRecipe || (s.Reinterpreted() == nil) != isRecipe {
			t.Errorf("%q: exempt %t, mixed %t, at an upgrade: %v", text, exempt, mixed, s.Reinterpreted())
		}
	}
}

// Whatever the routes and files are, a further file that is no exemption moves no URL to another app, and takes no file
// from a URL that is still served. And a file without any exemption beside it covers every spelling of its URLs.
func TestNoFurtherFileOpensAURL(t *testing.T) {
	paths := []string{"", "/a", "/A", "/a/b", "/a/B", "/A/b", "/a/b/c", "/ab"}
	for seed := range seeded.Range(t, 200) {
		r := rand.New(rand.NewPCG(seed, 0))
		pick := func(all ...string) string { return all[r.IntN(len(all))] }
		pattern := func() string { return pick("*.w.test", "x.w.test", "y.w.test") + pick(paths...) }
		name := strings.NewReplacer("*", "_", "/", "+").Replace
		table := tableOf(slices.Compact(slices.Sorted(slices.Values([]string{pattern(), pattern(), pattern(), pattern()})))...)
		files := map[string]string{}
		for i := range r.IntN(5) {
			login := fmt.Sprint("login", i)
			files[name(pattern())+".cfg"] = pick(login, login, "", "# firebreak: replace\n"+login, "http-request allow")
		}
		before := dirWith(t, files).Read()
		further := pattern()
		file := name(further) + pick(".cfg", ".cfg", ".txt", "")
		if _, exists := files[file]; exists {
			continue
		}
		files[file] = pick("further", "http-request allow")
		after := dirWith(t, files).Read()
		for _, host := range []string{"x.w.test", "y.w.test", "z.w.test"} {
			for _, path := range append(paths, "/A/B/C/d") {
				path += "/x"
				want, routed := table.Match(host, path)
				old, _ := before.Match(table, host, path)
				now, found := after.Match(table, host, path)
				texts := now.Settings.Texts()
				lost := slices.ContainsFunc(old.Settings.Texts(), func(text string) bool { return !slices.Contains(texts, text) })
				skipped := len(texts) > 1 && slices.Contains(texts[:len(texts)-1], "http-request allow")
				_, covered := tableOf(strings.ToLower(further)).Match(host, strings.ToLower(path))
				exempt := slices.ContainsFunc(now.Settings.Files, func(f *File) bool { return f.exempts })
				ignored := covered && routed && !exempt && !slices.Contains(texts, files[file])
				opened := old.Settings.Err != nil || lost || skipped || ignored
				if found != routed || now.App != want.App || opened && now.Settings.Err == nil {
					t.Fatalf("seed %d: %s%s gets %q of app %s, and got %q before %s; files: %q; routes: %v",
						seed, host, path, texts, now.App, old.Settings.Texts(), file, files, table.All())
				}
			}
		}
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
		if s.at(host, "/a").Err == nil {
			t.Errorf("%s is open", host)
		}
	}
	if len(s.Problems(tableOf())) != 4 || d.Read() != s {
		t.Errorf("want 4 problems, and the same set again: %v", s.Problems(tableOf()))
	}
	if unreadable := New(filepath.Join(d.path, "README"), "").Read(); unreadable.at("any.test", "").Err == nil {
		t.Error("a route is open although its settings are unknown")
	}
	must(t, os.RemoveAll(d.path))
	if s := d.Read(); s.at("good.test", "").Text != "login" || len(s.Problems(tableOf())) != 5 {
		t.Errorf("want the last settings and one more problem: %v", s.Problems(tableOf()))
	}
}

func TestRoutesAreClosedUntilTheDirectoryExists(t *testing.T) {
	d := New(filepath.Join(t.TempDir(), "not-mounted"), "")
	if s := d.Read(); s.at("a.test", "").Err == nil || len(s.Problems(tableOf())) != 1 {
		t.Errorf("want a closed route and one problem: %v", s.Problems(tableOf()))
	}
	must(t, os.Mkdir(d.path, 0o700))
	for _, s := range []*Set{d.Read(), New("", "").Read()} {
		if s.at("a.test", "").Err != nil || len(s.Problems(tableOf())) != 0 {
			t.Errorf("want an open route and no problem: %v", s.Problems(tableOf()))
		}
	}
}

func TestALoginHoldsWhileItsFileIsRewritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dirWith(t, map[string]string{"a.test.conf": "login"})
		path := d.Read().at("a.test", "").Files[0].Path
		want := func(text string) {
			t.Helper()
			if f := d.Read().at("a.test", ""); f.Text != text {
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
		must(t, os.WriteFile(path, []byte("login"), 0o600))
		want("login")
		must(t, os.WriteFile(filepath.Join(d.path, "a.test+new.conf"), nil, 0o600))
		if got := d.Read().at("a.test", "/new").Text; got != "login" {
			t.Errorf("a file that is not written yet has replaced the login with %q", got)
		}
	})
}

func TestAClosedRouteStaysClosedWhileItsFileGetsAnExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dirWith(t, map[string]string{"a.test": "login"})
		path := d.Read().at("a.test", "").Files[0].Path
		wantClosed := func(when string) {
			t.Helper()
			if f := d.Read().at("a.test", ""); f.Err == nil {
				t.Errorf("%s, the route is open: %+v", when, f)
			}
		}
		must(t, os.Remove(path))
		wantClosed("with neither name")
		must(t, os.WriteFile(path+".conf", nil, 0o600))
		wantClosed("before the new file is written")
		must(t, os.WriteFile(path+".conf", []byte("login"), 0o600))
		if f := d.Read().at("a.test", ""); f.Text != "login" {
			t.Errorf("got %+v, want the login at once", f)
		}
	})
}

func TestAFileWithAWrongNameClosesItsRouteButABackupDoesNot(t *testing.T) {
	table := tableOf("blog.test", "blog.test/api", "*.w.test", "intranet", "shop.md", "blog.test.au")
	const ignored, closes = "are ignored", "answers 503"
	for _, tc := range []struct{ names, closed, problem string }{ // names are separated by commas
		{"blog.test", "blog.test/api blog.test", closes},
		{"Blog.Test", "blog.test/api blog.test", closes},
		{"blog.test.", "blog.test/api blog.test", closes},
		{"blog.test ", "blog.test/api blog.test", closes},
		{"blog.test,blog.test.conf.bak", "blog.test/api blog.test", closes},
		{"blog.test,blog.test+api.conf", "blog.test/api blog.test", closes},
		{"blog.test+api,blog.test.conf", "blog.test/api", closes},
		{"blog.test+wp-login.php", "blog.test/wp-login.php blog.test/wp-login", closes},
		{"blog.test+api.txt", "blog.test/api.txt blog.test/api", closes},
		{"blog.test.txt", "blog.test/api blog.test", closes},
		{"blog.test.nginx.txt", "blog.test/api blog.test", closes},
		{"blog.test.txt,blog.test.conf", "blog.test/api blog.test", closes},
		{"blog.test.conf.off", "blog.test/api blog.test", closes},
		{"blog.test (1).conf", "blog.test/api blog.test", closes},
		{"blog.test.au.txt", "blog.test.au", closes},
		{"_.w.test.txt", "*.w.test", closes},
		{"_.w.test", "*.w.test", closes},
		{"one.w.test", "one.w.test", closes},
		{"intranet", "intranet", closes},
		{"shop.md", "shop.md", closes},

		{"other.test", "", ignored},
		{"other.test+blog.test.txt", "", ignored},
		{"blog.test.conf,blog.test.conf.save,blog.test.conf.1,blog.test.conf.dpkg-old,blog.test (1).conf", "", ignored},
		{"blog.test+api.conf,blog.test+api.conf.save,blog.test+api.conf-2030-01-01,blog.test+api.CONF.BAK", "", ignored},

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
		for _, site := range s.Sites(table) {
			for _, p := range site.Parts {
				if p.Settings.Err != nil && p.Rest == "" {
					closed = append(closed, site.Host+p.Path)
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

func TestAPasswordFileThatALoginNamesClosesNothing(t *testing.T) {
	d := dirWith(t, map[string]string{"a.test.users": "ann:x", "b.test": "login"})
	must(t, os.WriteFile(d.path+"/a.test.conf", []byte("auth_basic_user_file "+d.path+"/a.test.users; # b.test"), 0o600))
	if s := d.Read(); s.at("a.test", "").Err != nil || s.at("b.test", "").Err == nil {
		t.Error(s.Problems(tableOf("a.test", "b.test")))
	}
}
