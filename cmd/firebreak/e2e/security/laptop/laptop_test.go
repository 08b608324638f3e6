//go:build integration

package laptop

import (
	"bufio"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestColleaguesNeedOnlyTheRoutersPort(t *testing.T) {
	w := newWorld(t)
	t.Run("an operator changes the fleet", w.operatorChangesTheFleet)
	t.Run("a reader only reads, until it is revoked", w.readerOnlyReads)
	t.Run("a reader's certificate is renewed", w.readerIsRenewed)
	t.Run("every command names an expired certificate", w.expiryIsNamed)
	t.Run("a reader is no host", w.readerIsNoHost)
	w.admin.Kill("router")
	w.admin.run(t, 0, "token list --node "+w.admin.IP+":7501")
}

func (w *world) sign(request string) string {
	return "access sign " + request + " --dir " + w.authority()
}

func (w *world) operatorChangesTheFleet(t *testing.T) {
	alice := w.colleague("alice")
	sign := w.sign(alice.run(t, 0, "access request alice"))
	if r := exectest.Run(t, w.admin.command(sign)); r.Code != 1 || r.Out != "" || !strings.Contains(r.Err, "alice") {
		t.Errorf("without --yes: %v", r)
	}
	alice.run(t, 0, w.admin.run(t, 0, sign+" --yes", "role:   operator"), "operator/alice")
	node := " --node " + w.node.IP + ":7401"
	alice.Write(t, "in", `{{range sql "SELECT app FROM fleet_machines"}}row{{end}}`)
	for _, line := range []string{
		"token list", "token create --role edge", "authority status", "region list", "schema status", "withheld list",
		"machine publish m-1 --app web --address " + w.node.IP + node, "debug", "template --once in:out" + node,
	} {
		alice.run(t, 0, line)
	}
	alice.Observe(t, "", "machine", "get", "m-1")
	alice.Observe(t, "", "status", "--node", w.node.IP+":7401")
	alice.run(t, 5, "token list --node "+w.admin.IP+":7603", "knows no process")
	opensThePage(t, alice)
	w.admin.run(t, 0, remedy(w.admin.run(t, 3, "access revoke alice")))
	alice.awaitFailure(t, 6, "token list")
	w.admin.run(t, 1, sign+" --yes", "was revoked")
}

func (w *world) readerOnlyReads(t *testing.T) {
	bob := w.colleague("bob")
	line := w.admin.run(t, 0, "access invite bob")
	w.admin.run(t, 0, "access list", "bob", "invited")
	bob.run(t, 2, "join --dir "+bob.Dir+" "+strings.Fields(line)[3], "access accept")
	bob.run(t, 0, line)
	bob.run(t, 0, line)
	w.admin.run(t, 0, "access list", "bob", "active")
	bob.Observe(t, "iad-1", "status")
	bob.Observe(t, "", "schema", "status")
	bob.run(t, 6, "token create --role router", "read-only")
	bob.run(t, 6, "machine publish m-2 --app web --address "+w.node.IP+" --node "+w.node.IP+":7401", "read-only")
	bob.Observe(t, "iad-1", "host", "list")
	opensThePage(t, bob)

	next := w.colleague("bob-next")
	invite := remedy(next.run(t, 6, line, "used up"))
	second := w.admin.run(t, 0, invite)
	w.admin.run(t, 0, remedy(next.run(t, 6, second, "another machine")), "is revoked")
	bob.awaitFailure(t, 6, "app list")
	bob.run(t, 6, line)
	bob.run(t, 6, second, "revoked")
	next.run(t, 0, w.admin.run(t, 0, invite))
	next.Observe(t, "", "status")
}

// An edge joins after the reader, so a list that has the edge is new enough to have the reader.
func (w *world) readerIsNoHost(t *testing.T) {
	w.colleague("erin").run(t, 0, w.admin.run(t, 0, "access invite erin"))
	join := w.admin.run(t, 0, "token create --role edge") + " --dir " + w.node.Path("edge")
	w.node.run(t, 2, join+" --name hidden--reader", "are for people")
	w.node.run(t, 0, join+" --name edge-1")
	if hosts := w.admin.Observe(t, "edge-1", "host", "list"); strings.Contains(hosts, identity.ReaderSuffix) {
		t.Errorf("a reader is a host:\n%s", hosts)
	}
}

func (w *world) readerIsRenewed(t *testing.T) {
	carol := w.colleague("carol")
	carol.run(t, 0, w.admin.run(t, 0, "access invite carol"))
	w.age(t, carol, 40)
	before := carol.certificate(t).NotAfter()
	if r := carol.Run(t, "app", "list"); !carol.certificate(t).NotAfter().After(before) {
		t.Fatalf("the command has not renewed the certificate: %v", r)
	}
	w.age(t, carol, 100)
	carol.run(t, 0, w.admin.run(t, 0, remedy(carol.run(t, 6, "app list", "your certificate expired"))))
	carol.Observe(t, "", "status")
}

func (w *world) expiryIsNamed(t *testing.T) {
	dave := w.colleague("dave")
	dave.run(t, 0, w.admin.run(t, 0, w.sign(dave.run(t, 0, "access request dave"))+" --yes --ttl 30d"))
	w.age(t, dave, 31)
	node := " --node " + w.node.IP + ":7401"
	dave.Write(t, "in", `{{endpoints "web"}}`)
	for _, line := range []string{
		"status", "status" + node, "token list", "where web", "watch web", "events", "explain web", "query 'SELECT 1'",
		"host list", "region list", "region drain iad", "machine list" + node, "machine get m-1", "schema status", "canary list",
		"route list", "withheld list", "authority status", "revoke iad-1", "leave iad-1", "edge forget e1", "debug", "top --once",
		"worker evict iad/iad-1", "exec 'SELECT 1'" + node, "template --once in:out", "ui --no-browser",
	} {
		r := exectest.Run(t, dave.command(line))
		if r.Code == 0 || !strings.Contains(r.Err, "your certificate expired") || !strings.Contains(r.Err, "access request dave --ttl 30d") {
			t.Errorf("%s: %v", line, r)
		}
	}
	request := dave.run(t, 0, remedy(dave.run(t, 6, "token list")))
	dave.run(t, 0, w.admin.run(t, 0, w.sign(request)+" --yes"))

	w.age(t, w.admin, 360)
	w.admin.awaitFailure(t, 4, "status", "--ttl 365d")
	w.age(t, w.admin, 6)
	w.admin.run(t, 0, remedy(w.admin.run(t, 6, "token list", "tls renew")))
	for u, days := range map[user]time.Duration{dave: 30, w.admin: 365} {
		u.Observe(t, "", "token", "list")
		if chain, _ := u.certificate(t).Chain(); identity.Lifetime(chain[0]) != days*24*time.Hour {
			t.Errorf("the remedy gives %v, want %d days", identity.Lifetime(chain[0]), days)
		}
	}
}

func opensThePage(t *testing.T, u user) {
	p := u.Launch(t, "ui", u.command("ui --no-browser >&2"))
	defer p.Kill()
	var found []string
	harness.Await(t, "ui prints its address", func() error {
		if found = regexp.MustCompile(`(http://127\S+/)\w+/`).FindStringSubmatch(p.Tail()); found == nil {
			return errors.New(p.Tail())
		}
		return nil
	})
	browser := u.HTTPClient()
	for _, c := range []struct{ address, host, want string }{
		{found[0] + "region/iad", "", "<!doctype"},
		{found[0] + "api/v1/fleet/watch", "", "acme"},
		{found[1] + "api/v1/fleet", "", "open the whole address"},
		{found[0] + "api/v1/fleet", "other.example", "accepts only 127.0.0.1"},
	} {
		r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, c.address, nil))
		r.Host = c.host
		response := must(browser.Do(r))
		if first, _ := bufio.NewReader(response.Body).ReadString('\n'); !strings.Contains(first, c.want) {
			t.Errorf("%+v: %s", c, first)
		}
		response.Body.Close()
	}
}
