//go:build integration

package routes

import (
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// logins has for each proxy a login that admits ann:secret, and files that would open its URLs if they replaced it. USERS
// stands for a password file.
var logins = map[realproxy.Kind]struct {
	login  string
	others []string
}{
	realproxy.Nginx: {"auth_basic a;\nauth_basic_user_file USERS;", []string{
		"auth_basic off;", "satisfy any;\nallow all;", "return 200;", "location ~ ^ { auth_basic off; return 200; }",
	}},
	realproxy.HAProxy: {`http-request auth unless { req.hdr(authorization) -m str "Basic YW5uOnNlY3JldA==" }`, []string{
		"http-request allow", "http-request return status 200",
	}},
	realproxy.Caddy: {"@stranger not header Authorization \"Basic YW5uOnNlY3JldA==\"\nrespond @stranger 401", []string{
		"respond 200", "redir https://a.test", "@stranger path /x\nhandle {\nrespond 200\n}",
	}},
	realproxy.Traefik: {"basicAuth: {usersFile: USERS}", []string{"basicAuth: {users: ['a:b']}", "compress: {}"}},
	realproxy.Envoy: {envoyLogin + "{filename: USERS}", []string{
		"direct_response: {status: 200}", envoyLogin + "{inline_string: 'a:{SHA}6ddx8ieKH0bDLaXOGSgMKOQ1Yts='}",
	}},
}

const envoyLogin = `typed_per_filter_config:
  basic_auth:
    "@type": type.googleapis.com/envoy.extensions.filters.http.basic_auth.v3.BasicAuthPerRoute
    users: `

func TestNoFileAndNoNewEdgeOpensALogin(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home,
		startMachine(t, "web", "", "shop."+plain, "blog."+plain, "typo."+plain, "wide."+plain, "late."+plain, "certbot."+plain),
		startMachine(t, "api", "", "blog."+plain+"/api"),
	)
	users, err := os.CreateTemp("", "users") // nginx's workers cannot enter t.TempDir
	harness.Check(t, err)
	t.Cleanup(func() { os.Remove(users.Name()) })
	hash := sha1.Sum([]byte("secret"))
	_, err = users.WriteString("ann:{SHA}" + base64.StdEncoding.EncodeToString(hash[:]))
	harness.Check(t, errors.Join(err, users.Chmod(0o644), users.Close()))

	first := w.startFront(t, realproxy.HAProxy, func(cfg *realproxy.Config) {
		cfg.Name = "first"
		cfg.Change = func(e *config.Edge) { e.ShortLived = false }
		cfg.Routes.Settings = t.TempDir()
		writeFile(t, cfg.Routes.Settings, "late."+plain+"+admin.cfg", "http-request auth")
	})
	witness := w.startFront(t, realproxy.HAProxy, func(cfg *realproxy.Config) { cfg.Name = "witness" })
	witness.awaitWarning(t, "late."+plain+"+admin of edge first", true) // so the routers know of the file
	witness.Close()
	first.StopEdge() // an edge counts while it is down

	for _, kind := range proxies {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			w.testLogins(t, kind, users.Name())
		})
	}
}

func (w *world) testLogins(t *testing.T, kind realproxy.Kind, users string) {
	samples := kind.Settings()
	login := strings.ReplaceAll(logins[kind].login, "USERS", users)
	dir := t.TempDir()
	write := func(host, path, text string) { writeFile(t, dir, host+"."+plain+path+"."+samples.Ext, text) }
	write("shop", "", login)
	write("shop", "+upload", samples.Header)
	write("shop", "+again", login+"\n"+samples.Header)
	write("shop", "+open", "")
	write("shop", "+hook", "# firebreak: replace\n"+samples.Header)
	write("blog", "+api+admin", login)
	write("wide", "+admin", login)
	writeFile(t, dir, "typo."+plain+".txt", login)
	others := logins[kind].others
	write("wide", "", others[0])
	for i := range 4 { // all edges have the same names, so that none waits for another's file
		write("shop", fmt.Sprint("+other", i), others[i%len(others)])
	}
	if kind == realproxy.Nginx {
		write("certbot", "+.well-known+acme-challenge", "location ~ ^ { root /var/www/certbot; }")
	}
	f := w.startFront(t, kind, func(cfg *realproxy.Config) { cfg.Routes.Settings = dir })
	url := func(host, target string, headers ...string) request {
		return request{host: host + "." + plain, target: target, headers: headers}
	}
	const ann = "Authorization: Basic YW5uOnNlY3JldA=="
	for _, target := range []string{"/upload", "/UPLOAD/x", "/again"} {
		harness.Check(t, oneOf("X-Setting", f.http.await(t, url("shop", target, ann), "web").Get("X-Setting"), "yes"))
	}
	f.http.await(t, url("blog", "/api/Admin", ann), "api")
	for outcome, requests := range map[string][]request{
		"401": {
			url("shop", "/upload"), url("shop", "/again"), url("shop", "/Open"), url("shop", "/Hook"),
			url("blog", "/api/admin"), url("blog", "/api/ADMIN/x"), url("blog", "/API/admin"),
		},
		"503": {url("typo", "/"), url("late", "/admin")},
		"web": {
			url("shop", "/open/x"), url("shop", "/hook"), url("blog", "/API/admin", ann), url("blog", "/API"),
			url("certbot", "/api/projects/a%2Fb"),
		},
		"api": {url("blog", "/api/administer")},
	} {
		for _, r := range requests {
			if err := f.http.check(r, outcome); err != nil {
				t.Error(err)
			}
		}
	}
	harness.Check(t, f.http.check(url("wide", "/admin"), "401", "503"))
	for i := range others {
		harness.Check(t, f.http.check(url("shop", fmt.Sprint("/other", i)), "401", "503"))
	}
	f.awaitExplanation(t, url("typo", "/"), "Closed at", "typo."+plain+".txt")
	f.awaitExplanation(t, url("late", "/"), "Closed at", "waits for the settings file late."+plain+"+admin")
	f.awaitExplanation(t, url("shop", "/Upload"), "The settings in", "+upload."+samples.Ext)

	write("shop", "+upload", samples.Broken)
	f.http.await(t, url("shop", "/upload", ann), "503")
	f.awaitExplanation(t, url("shop", "/upload"), "Closed at", "shop."+plain+"."+samples.Ext+" and ")

	f.StopEdge()
	write("shop", "+upload", "# firebreak: replace\n"+samples.Header)
	harness.Check(t, f.StartEdge(t.Context()))
	f.http.await(t, url("shop", "/upload"), "web")
	harness.Check(t, f.http.check(url("late", "/admin"), "503"))
	write("late", "+admin", login)
	f.http.await(t, url("late", "/admin"), "401")
	f.http.await(t, url("late", "/"), "web")
}

// awaitExplanation waits until the first line of 'firebreak explain' has a start and a further text.
func (f *front) awaitExplanation(t *testing.T, r request, start, text string) {
	t.Helper()
	url := r.host + r.target
	harness.AwaitCommands(t, "explain "+url, func() error {
		result := exectest.Run(t, exec.CommandContext(t.Context(), f.world.binary,
			"explain", url, "--edge", "edge-"+string(f.kind), "--dev", f.world.Dir()))
		if line, _, _ := strings.Cut(result.Out, "\n"); !strings.HasPrefix(line, url+": "+start) || !strings.Contains(line, text) {
			return errors.New(result.String())
		}
		return nil
	})
}
