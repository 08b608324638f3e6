//go:build integration

package upgrade

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// proxy runs the example proxy of a release, which embeds that release's catalog. It returns
// the proxy's address.
func (m *mixed) proxy(r release, dir string) (address string, stop func()) {
	m.t.Helper()
	h := m.clients.AddHost(fmt.Sprint("proxy-", m.proxies))
	m.proxies++
	address = h.IP + ":8080"
	ca := filepath.Join(m.Dir(), "ca")
	words := []string{r.proxy, "-listen", address, "-routers", m.router.GRPC, "-apps", "web", "-dir", dir,
		"-cert", ca + "/client/cert.pem", "-key", ca + "/client/key.pem", "-ca", ca + "/ca.pem"}
	return address, h.Launch(m.t, "proxy", h.Exec(words...)).Kill
}

// deploy replaces the only machine of the app with one that answers with its own name.
func (m *mixed) deploy(cli release, name string) {
	m.t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
	m.t.Cleanup(server.Close)
	list := fmt.Sprintf(`{"id":%q,"app":"web","state":"started","addresses":["127.0.0.1"],"services":[{"name":"http","protocol":"tcp","port":%d}]}`,
		name, server.Listener.Addr().(*net.TCPAddr).Port)
	m.run("", cli, "machine", "reconcile", "-f", write(m.t, "list.ndjson", list+"\n"), "--allow-shrink", "--socket", m.Socket(m.w1))
}

// reaches waits until a proxy passes requests to a machine.
func reaches(t *testing.T, proxy, machine string) {
	t.Helper()
	harness.Await(t, "the proxy reaches "+machine, func() error {
		req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+proxy, nil)
		if err != nil {
			return err
		}
		req.Host = "web"
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if body, _ := io.ReadAll(resp.Body); string(body) != machine {
			return fmt.Errorf("the proxy answered %s %q, want %q", resp.Status, body, machine)
		}
		return nil
	})
}

// saved waits until a file in a directory contains a text.
func saved(t *testing.T, dir, text string) {
	t.Helper()
	harness.Await(t, "a file has "+text, func() error {
		files, _ := filepath.Glob(filepath.Join(dir, "[^.]*"))
		for _, file := range files {
			if data, _ := os.ReadFile(file); bytes.Contains(data, []byte(text)) && filepath.Base(file) != "log" {
				return nil
			}
		}
		return fmt.Errorf("no file in %s has %q", dir, text)
	})
}

func TestCatalogsOfBothReleasesFollowAFleetThatIsUpgraded(t *testing.T) {
	previous, this := releases(t)
	for _, first := range []string{"the router", "the nodes"} {
		t.Run(first+" first", func(t *testing.T) {
			t.Parallel()
			m := start(t, previous)
			older, _ := m.proxy(previous, t.TempDir())
			newer, _ := m.proxy(this, t.TempDir())
			steps := [][]devfleet.Node{nil, {m.router}, {m.w1, m.w2}}
			if first == "the nodes" {
				slices.Reverse(steps[1:])
			}
			for i, upgraded := range steps {
				m.restart(this, upgraded...)
				machine := fmt.Sprint("machine-", i)
				m.deploy(this, machine)
				reaches(t, older, machine)
				reaches(t, newer, machine)
			}
		})
	}
}

func TestAProxyAndARouterStartColdFromTheFilesOfThePreviousRelease(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m, dir := start(t, previous), t.TempDir()
	_, stop := m.proxy(previous, dir)
	m.deploy(previous, "machine-1")
	saved(t, dir, "machine-1")
	saved(t, m.DB(m.router), "web")
	m.check(m.Kill(t.Context(), m.global))
	m.check(m.Stop(t.Context(), m.router))
	stop()

	address, _ := m.proxy(this, dir)
	reaches(t, address, "machine-1")
	m.Install(this.firebreak, m.router)
	m.check(m.Start(t.Context(), m.router))
	harness.Await(t, "the router finds the app", func() error {
		found, err := m.Lookup(t.Context(), m.router, "web")
		if err == nil && len(found.Regions) != 1 {
			err = fmt.Errorf("the router finds the app in %v", found.Regions)
		}
		return err
	})
}
