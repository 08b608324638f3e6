//go:build integration

package issuing

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	secret     = "hunter2"
	readSecret = "SELECT v FROM secrets"
	noSQL      = "may not run SQL"
)

// addSecret gives the node of a host a user's table with one row.
func (f *fleet) addSecret(h *harness.Host) {
	f.t.Helper()
	file := h.Write(f.t, "secrets.sql", "CREATE TABLE secrets (v TEXT NOT NULL PRIMARY KEY);")
	h.Run(f.t, "schema", "apply", file, "--socket", h.Socket())
	h.Run(f.t, "exec", "INSERT INTO secrets VALUES ('"+secret+"')", "--socket", h.Socket())
	f.Operator.Observe(f.t, secret, "query", readSecret)
}

// watchTable returns the answer of a node to a watch of a table, up to the first row or a refusal.
func (f *fleet) watchTable(as identity.Files, node, table string) (answer string) {
	f.t.Helper()
	c := f.client(as, client.Settings{Node: node})
	harness.Check(f.t, c.AskNode(f.t.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
		stream, err := conn.Region().Watch(ctx)
		if err != nil {
			return err
		}
		add := &regionv1.WatchInterest{Id: 1, What: &regionv1.WatchInterest_Table{Table: table}}
		_ = stream.Send(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Hello{Hello: &regionv1.WatchHello{}}}) // Recv has the error
		_ = stream.Send(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: add}})
		for !strings.Contains(answer, secret) && !strings.Contains(answer, "refused") && !strings.Contains(answer, "synced") {
			m, err := stream.Recv()
			if err != nil {
				return err
			}
			answer += m.String()
		}
		return nil
	}))
	return answer
}

// postSQL returns the answer of the HTTP API on a router's gRPC port.
func (f *fleet) postSQL(as identity.Files) string {
	f.t.Helper()
	source, err := identity.Load(as)
	harness.Check(f.t, err)
	transport := &http.Transport{TLSClientConfig: source.Client(identity.HasRole(source.ID().Fleet, identity.Router), "http/1.1")}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Post("https://"+f.first.IP+":7601/api/v1/query", "application/json",
		strings.NewReader(`{"sql": "`+readSecret+`"}`))
	harness.Check(f.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	harness.Check(f.t, err)
	return string(body)
}

func TestAClientReadsTablesOnlyIfItsCertificateSaysSo(t *testing.T) {
	f := newFleet(t)
	worker, edge := f.AddHost("w1"), f.AddHost("e1")
	worker.Join(t, f.Operator.Token(t, "--region", "iad"))
	f.addSecret(worker)
	node, router := worker.IP+":7401", f.first.IP+":7601"
	check := func(as identity.Files, want string) {
		t.Helper()
		answers := []string{f.postSQL(as), f.watchTable(as, node, "secrets")}
		commands := [][]string{{"query", readSecret, "--router", router}, {"query", readSecret, "--router", router, "--merged"}, {"query", readSecret, "--node", node}}
		if want == noSQL {
			commands = append(commands, []string{"watch", readSecret, "--node", node}, []string{"schema", "history", "--node", node})
		}
		for _, args := range commands {
			got := edge.Try(t, append(args, "--cert", as.Cert, "--key", as.Key, "--ca", as.CA)...)
			if want == noSQL && got.Code != int(exit.Denied) {
				t.Errorf("%v: exit code %d", args, got.Code)
			}
			answers = append(answers, got.Out+got.Err)
		}
		for i, answer := range answers {
			if !strings.Contains(answer, want) {
				t.Errorf("%s, way %d: got %q, want %q in it", as.Cert, i, answer, want)
			}
		}
	}
	edge.Prepare(t, f.Operator.Token(t, "--role", "edge", "--region", "iad"))
	check(edge.Files("edge"), noSQL)
	if got := f.watchTable(edge.Files("edge"), node, "fleet_workers"); strings.Contains(got, "refused") {
		t.Errorf("an edge needs the workers of its home: %s", got)
	}
	edge.Prepare(t, f.Operator.Token(t, "--role", "edge", "--read-tables"))
	check(edge.Files("edge"), secret)

	for name, want := range map[string]string{"tool": noSQL, "tool--reader": secret} {
		edge.Run(t, "tls", "issue", "--dir", f.first.Path("authority"), "--role", "client", "--name", name, "--out", edge.Dir)
		check(identity.Files{Cert: edge.Path(name + ".pem"), Key: edge.Path(name + ".key"), CA: f.operator.CA}, want)
	}
}

// asNobody runs a program as a user without rights, and returns its output.
func asNobody(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), need.Program(t, program), args...)
	cmd.Dir = "/"
	cmd.Env = []string{"LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	out, _ := cmd.CombinedOutput() // the output has the error
	return string(out)
}

func TestAPortWithoutATokenNeedsTheRightsOfTheSocket(t *testing.T) {
	need.Root(t, "run a program as another user")
	f := newFleet(t)
	w := f.AddHost("w1")
	w.Prepare(t, f.Operator.Token(t, "--region", "iad"))
	// The node gets accounts of its own, so that the remedy changes none of this host.
	harness.Check(t, os.Mkdir(w.Path("etc"), 0o755))
	w.Write(t, "etc/passwd", "root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n")
	w.Write(t, "etc/group", "root:x:0:\nfirebreak:x:4711:\nnogroup:x:65534:\n")
	ownAccounts := []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc && exec "$@"`, w.Path("etc")}
	w.Wrapper = ownAccounts
	w.Start(t, "region")
	w.AwaitReady(t, "region")
	w.Wrapper = nil
	harness.Check(t, os.Chown(w.Socket(), -1, 4711))
	f.addSecret(w)

	node, router := "http://"+w.IP+":7403", "http://"+f.first.IP+":7603"
	call := func(url, body string, more ...string) string {
		if body != "" {
			more = append(more, "--json", body)
		}
		return asNobody(t, "curl", append(more, "-sS", "-m", "60", "-w", " %{http_code}", url)...)
	}
	const shop = `{"machines": [{"id": "m1", "app": "shop", "state": "started"}]}`
	const sql = `{"sql": "` + readSecret + `"}`
	for _, c := range [][2]string{
		{node + "/api/v1/publish", shop}, {node + "/api/v1/exec", "{}"}, {node + "/api/v1/instructions", ""}, {node + "/v1/transactions", "[]"},
		{node + "/api/v1/query", sql}, {node + "/api/v1/watch?table=secrets", ""}, {node + "/v1/queries", `"SELECT 1"`},
		{node + "/v1/subscriptions", `"SELECT 1"`}, {node + "/v1/updates/secrets", "{}"}, {router + "/api/v1/query", sql},
		{router + "/behind/a/proxy/api/v1/query", sql},
	} {
		if got := call(c[0], c[1]); !strings.Contains(got, "user nobody may not") || !strings.HasSuffix(got, " 403") {
			t.Errorf("%s: %s", c[0], got)
		}
	}
	if got := call(node+"/api/v1/watch?app=shop&table=secrets", ""); !strings.HasSuffix(got, " 400") {
		t.Errorf("a watch of an app and a table: %s", got)
	}
	for _, url := range []string{
		node + "/v1/health", node + "/api/v1/where/shop", node + "/api/v1/machines", "http://" + w.IP + ":7402/readyz", router + "/api/v1/targets/machines",
	} {
		if got := call(url, ""); !strings.HasSuffix(got, " 200") {
			t.Errorf("%s: %s", url, got)
		}
	}

	remedy := regexp.MustCompile(`'usermod ([^']*)'`).FindStringSubmatch(call(node+"/api/v1/publish", shop))
	if remedy == nil {
		t.Fatal("the refusal has no command")
	}
	words := slices.Concat(ownAccounts, []string{need.Program(t, "usermod")}, strings.Fields(remedy[1]))
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", words, err, out)
	}
	if got := call(node+"/api/v1/publish", shop); !strings.HasSuffix(got, " 200") {
		t.Errorf("in the socket's group: %s", got)
	}

	w.Stop("region")
	w.Write(t, "region.toml", strings.Replace(w.Read("region.toml"), "[http]\n", "[http]\ntoken_file = '"+w.Write(t, "token", "0123456789abcdef")+"'\n", 1))
	w.Start(t, "region")
	w.AwaitReady(t, "region")
	if got := call(node+"/api/v1/query", sql, "--oauth2-bearer", "0123456789abcdef"); !strings.Contains(got, secret) {
		t.Errorf("with the token: %s", got)
	}
}
