package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestTyposAreUnderstood(t *testing.T) {
	for typed, want := range map[string]string{
		"exce": "\texec\n", "schema lnit .": "did you mean 'firebreak schema lint'?\n", "machine pubish m1": "did you mean 'firebreak machine publish'?\n",
		"schema xyzzy": "see 'firebreak schema --help'\n",
	} {
		got := run(t, "", strings.Fields(typed)...)
		if got.code != 2 || !strings.Contains(got.err, want) || strings.Contains(got.err, "did you mean") != strings.HasPrefix(want, "did you") {
			t.Errorf("%s: %+v", typed, got)
		}
	}
	if got := run(t, "", "--version"); got != run(t, "", "version") || got.code != 0 {
		t.Errorf("--version: %+v", got)
	}
}

// Unknown commands, flags and words, times that are not above zero, and
// addresses that nobody can dial are usage errors, which name the word and
// those that are known.
func TestUsageErrorsAreTwo(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Operator)
	for _, args := range [][]string{
		{"nonsense"}, {"where"}, {"where", "a", "b"}, {"where", "web", "--colour"}, {"where", "web", "-o", "xml"},
		{"where", "web"}, // no process to ask
		{"where", "No App", "--router", "127.0.0.1:1"},
		{"where", "web", "--router", "127.0.0.1:1"},                           // no certificate
		{"where", "web", "--router", "127.0.0.1:1", "--cert", "x"},            // no key
		words("where web --node 127.0.0.1:1", me...),                          // where needs a router
		words("where web --router 127.0.0.1:1 --cert /none --key /n --ca /n"), // no such file
		words("machine list", me...),                                          // no node
		words("machine publish --node 127.0.0.1:1", me...),                    // nothing to publish
		words("machine publish -f machines.ndjson --app web --node 127.0.0.1:1", me...),
		words("query SELECT --policy any --node 127.0.0.1:1", me...),
		words("machine publish m1 --app web --address host --node 127.0.0.1:1", me...),
		words("machine publish m1 --app web --port 70000 --node 127.0.0.1:1", me...),
		words("machine withdraw m1 --why bored --node 127.0.0.1:1", me...),
		words("machine reconcile --node 127.0.0.1:1", me...),
		words("wait nonsense --node 127.0.0.1:1", me...),
		words("wait w1/1/0000000000000001@0 --node 127.0.0.1:1", me...),
		words("wait w1/1/0000000000000001@1 --scope world --node 127.0.0.1:1", me...),
		words("region add global --node 127.0.0.1:1", me...),
		words("region add iad --generation 1 --node 127.0.0.1:1", me...),
		{"query", "SELECT 1", "--policy", "some"}, {"query", "SELECT 1", "--quorum", "2"}, {"query", "SELECT 1", "--region", "a", "--app", "b"},
		{"config", "check", "/none", "--role", "region"}, {"config", "check", "x"}, {"config", "example", "--role", "king"},
		{"tls", "init"}, {"tls", "issue", "--dir", "/none", "--role", "node", "--name", "w1"},
		{"status", "--dev", "/none"},
		words("where web --timeout 0s --router 127.0.0.1:1", me...), words("where web --timeout -1s --router 127.0.0.1:1", me...),
		words("watch web --for -1s --router 127.0.0.1:1", me...),
		words("where web --router localhost", me...), words("where web --router 127.0.0.1:0", me...), words("machine list --node 127.0.0.1:70000", me...),
		append([]string{"query", " ", "--router", "127.0.0.1:1"}, me...), append([]string{"query", "SELECT '\xff'", "--router", "127.0.0.1:1"}, me...),
		words("query SELECT --region Bad --router 127.0.0.1:1", me...),
		append([]string{"machine", "get", "", "--node", "127.0.0.1:1"}, me...), append([]string{"machine", "withdraw", "m1", "", "--node", "127.0.0.1:1"}, me...),
		words("machine list --app Bad --node 127.0.0.1:1", me...), words("machine publish m1 --app web --state moved --node 127.0.0.1:1", me...),
		{"tls", "issue", "--dir", f.Dir, "--role", "client", "--name", "w1", "--ttl", "-1h"},
	} {
		if got := run(t, "", args...); got.code != 2 || got.err == "" || got.out != "" {
			t.Errorf("%v: %v", args, got)
		}
	}
}

func TestAsksTheRoleThatItNeeds(t *testing.T) {
	f := newFleet(t)
	node := f.ServeRegion(&fakeRegion{})
	got := run(t, "", words("where web --router "+node, f.as(identity.Operator)...)...)
	if got.code != 2 || !strings.Contains(got.err, "is a region, but this command needs a router") {
		t.Error(got)
	}
}

func TestPublishSendsTheLines(t *testing.T) {
	f := newFleet(t)
	r := &fakeRegion{}
	addr := f.ServeRegion(r)
	lines := "\xef\xbb\xbf" + `{"id":"m1","app":"web","addresses":["::ffff:10.0.0.1"],"services":[{"port":80}],"metadata":{"a":1}}` + "\r\n\n" +
		`{"id":"m2","app":"web","state":"starting","health":"failing"}`
	got := run(t, lines, words("machine publish -f - -o json --node "+addr, f.as(identity.Operator)...)...)
	if got.code != 0 || !strings.Contains(got.out, `"w1/7/0000000000000009@1"`) {
		t.Fatal(got)
	}
	m := r.published.GetMachines()
	if len(m) != 2 || m[0].GetAddresses()[0] != "10.0.0.1" || m[0].GetState() != regionpb.MachineState_MACHINE_STATE_STARTED ||
		m[0].GetMetadata() != `{"a":1,"firebreak":{"fixed":true}}` || m[1].GetState() != regionpb.MachineState_MACHINE_STATE_STARTING || m[1].GetHealth() != regionpb.HealthStatus_HEALTH_STATUS_FAILING {
		t.Errorf("published %v", m)
	}
}

func TestBadLineNamesItsFileAndNothingIsSent(t *testing.T) {
	f := newFleet(t)
	r := &fakeRegion{}
	flags := append(f.as(identity.Operator), "--node", f.ServeRegion(r))
	lines := `{"id":"a","app":"web"}` + "\nx"
	file := f.write("my-list.ndjson", []byte(lines))
	for stdin, want := range map[string]string{file: file + ": line 2:", "-": "standard input: line 2:"} {
		got := run(t, lines, append(words("machine publish -f", stdin), flags...)...)
		if got.code != 2 || !strings.Contains(got.err, want) || r.published != nil {
			t.Error(got)
		}
	}
}

func TestUsageErrorsSayWhereHelpIs(t *testing.T) {
	if got := run(t, "", "machine", "get"); !strings.Contains(got.err, "see 'firebreak machine get --help'") {
		t.Error(got)
	}
	if got := run(t, "", "wher", "web"); got.code != 2 || !strings.Contains(got.err, "where") {
		t.Error(got)
	}
}

// `region add --generation` for a region that has another generation names both.
func TestAnotherGenerationThanARegionHasIsNotTaken(t *testing.T) {
	f := newFleet(t)
	addr := f.global(&fakeGlobal{has: &clusterpb.Generation{Number: 1, Bits: 0xabc}})
	me := f.as(identity.Operator)
	if got := run(t, "", words("region add iad --generation 2-0123456789abcdef --node "+addr, me...)...); got.code != 1 || !strings.Contains(got.err, "was ignored") {
		t.Error(got)
	}
	if got := run(t, "", words("region add iad --generation 1-0000000000000abc --node "+addr, me...)...); got.code != 0 {
		t.Error(got)
	}
}

// A node that may lack machines cannot say that a machine does not exist: exit
// code 4.
func TestGetIsNotFoundOnlyFromAReadyNode(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Client)
	for ready, want := range map[bool]int{true: 3, false: 4} {
		addr := f.ServeRegion(&fakeRegion{ready: ready})
		if got := run(t, "", words("machine get m1 --node "+addr, me...)...); got.code != want {
			t.Errorf("ready %v: %v", ready, got)
		}
	}
	addr := f.ServeRegion(&fakeRegion{listed: []*regionpb.Machine{{Id: "m1", Worker: "w1", App: "web", Metadata: "{not json"}}})
	if got := run(t, "", words("machine get m1 -o json --node "+addr, me...)...); got.code != 0 || !strings.Contains(got.out, `"metadata":"{not json"`) {
		t.Error(got)
	}
}

func TestTableShowsControlCharactersAndObeysNone(t *testing.T) {
	f := newFleet(t)
	addr := f.ServeRegion(&fakeRegion{ready: true, listed: []*regionpb.Machine{{Id: "m1\x1b[2J", Worker: "w1\n", App: "web"}}})
	got := run(t, "", words("machine list --node "+addr, f.as(identity.Client)...)...)
	if strings.ContainsAny(got.out, "\x1b") || strings.Count(got.out, "\n") != 2 {
		t.Errorf("%q", got.out)
	}
}

func TestWaitNamesWhoLacksWhat(t *testing.T) {
	f := newFleet(t)
	addr := f.ServeRegion(&fakeRegion{wait: &regionpb.WaitResponse{Lacks: []*regionpb.Lack{{Node: "w2", Reason: "gap", Point: &clusterpb.Point{Node: "w1", Boot: 1, Bits: 1, Version: 4}}}}})
	got := run(t, "", words("wait w1/1/0000000000000001@4 --scope region -o json --node "+addr, f.as(identity.Client)...)...)
	var a struct {
		Reached bool
		Lacks   []struct{ Node, Point, Reason string }
	}
	if err := json.Unmarshal([]byte(got.out), &a); err != nil || got.code != 1 || a.Reached || len(a.Lacks) != 1 || a.Lacks[0].Point != "w1/1/0000000000000001@4" {
		t.Errorf("%v (%v)", got, err)
	}
}

func TestRegionAddPrintsTheConfigurationLine(t *testing.T) {
	f := newFleet(t)
	addr := f.global(&fakeGlobal{})
	me := f.as(identity.Operator)
	if got := run(t, "", words("region add iad --node "+addr, me...)...); got.code != 0 || got.out != "generation = \"1-0000000000000abc\"\n" {
		t.Error(got)
	}
	if got := run(t, "", words("region add iad --generation 2-00000000000000ff --node "+addr, me...)...); got.out != "generation = \"2-00000000000000ff\"\n" {
		t.Error(got)
	}
	if got := run(t, "", words("region add iad --node "+addr, f.as(identity.Client)...)...); got.code != 6 {
		t.Errorf("a client: %v", got)
	}
}

func TestStatusOfTheDevFleetCoversEveryNode(t *testing.T) {
	f := newFleet(t)
	op := f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "dev"})
	dev := devfile.Dev{Fleet: "acme", Operator: &devfile.Identity{Cert: op.Cert, Key: op.Key, CA: op.CA}, Nodes: []devfile.Node{
		{Role: "region", Region: "iad", Name: "w1", GRPC: f.ServeRegion(&fakeRegion{ready: true})},
	}}
	dir := t.TempDir()
	check := func(want, answers int) {
		t.Helper()
		if err := dev.Write(dir); err != nil {
			t.Fatal(err)
		}
		got := run(t, "", "status", "-o", "json", "--dev", dir)
		var a struct {
			Nodes []struct {
				Role, Name, Root string
				Answers          bool
			}
		}
		if err := json.Unmarshal([]byte(got.out), &a); err != nil || got.code != want || len(a.Nodes) != len(dev.Nodes) {
			t.Fatalf("%v (%v), want exit %d", got, err, want)
		}
		n := 0
		for _, s := range a.Nodes {
			if s.Answers {
				n++
			}
		}
		if n != answers || a.Nodes[0].Root != "00ff" {
			t.Errorf("%d answered, want %d: %v", n, answers, got)
		}
	}
	check(0, 1)
	dev.Nodes = append(dev.Nodes, devfile.Node{Role: "global", Name: "g1", GRPC: fleettest.Nowhere(t)})
	check(4, 1)
	if got := run(t, "", "machine", "list", "--node", "iad/w1", "--dev", dir); got.code != 0 {
		t.Errorf("a node by name: %v", got)
	}
	if got := run(t, "", "machine", "list", "--node", "iad/w9", "--dev", dir); got.code != 2 {
		t.Errorf("a node that is not there: %v", got)
	}
	dev.Nodes = append(dev.Nodes, devfile.Node{Role: "region", Region: "iad", Name: "w2", GRPC: fleettest.Nowhere(t)})
	if err := dev.Write(dir); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "", "schema", "status", "--dev", dir); got.code != 4 || !strings.Contains(got.out, "w1") || !strings.Contains(got.err, "not queried: iad/w2") {
		t.Errorf("schema status without a node: %v", got)
	}
}

func TestStatusShowsTheSwitchesToAnOperatorOnly(t *testing.T) {
	f := newFleet(t)
	switches, err := killswitch.Open(f.write("control.toml", []byte("freeze_egress = true\n")), nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := f.Serve(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterDirectoryServiceServer(s, &fakeDirectory{})
		adminpb.RegisterAdminServiceServer(s, adminport.NewService(adminport.Info{}, switches))
	})
	if got := run(t, "", words("status -o json --node "+addr, f.as(identity.Operator)...)...); got.code != 0 || !strings.Contains(got.out, `"freeze_egress":true`) {
		t.Errorf("an operator: %v", got)
	}
	if got := run(t, "", words("status -o json --node "+addr, f.as(identity.Client)...)...); got.code != 0 || strings.Contains(got.out, "freeze_egress") {
		t.Errorf("a client: %v", got)
	}
}

// config check reports each error of a file with its position.
func TestConfigCheckNamesThePosition(t *testing.T) {
	file := filepath.Join(t.TempDir(), "region.toml")
	example := run(t, "", "config", "example", "--role", "region").out
	if err := os.WriteFile(file, []byte(example), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "", "config", "check", file); got.code != 0 || !strings.Contains(got.out, "is a valid configuration for a region") {
		t.Errorf("the example: %v", got)
	}
	if err := os.WriteFile(file, []byte("regoin = \"iad\"\nfleet = 3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "", "config", "check", file, "--role", "region"); got.code != 2 || !strings.Contains(got.err, file+":2:9: fleet: want a string") {
		t.Errorf("a wrong type: %v", got)
	}
	if err := os.WriteFile(file, []byte("regoin = \"iad\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "", "config", "check", file, "--role", "region"); got.code != 2 || !strings.Contains(got.err, file+`:1:1: regoin: unknown key; did you mean "region"?`) {
		t.Errorf("an unknown key: %v", got)
	}
}

func TestCompletionsExist(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if got := run(t, "", "completion", shell); got.code != 0 || len(got.out) < 500 {
			t.Errorf("%s: %v", shell, got)
		}
	}
	if got := run(t, "", "__complete", "where", "web", "-o", ""); !strings.Contains(got.out, "ndjson") {
		t.Errorf("formats: %v", got)
	}
	if got := run(t, "", "__complete", "config", "check", "--role", ""); !strings.Contains(got.out, "router") {
		t.Errorf("roles: %v", got)
	}
}

func TestVersion(t *testing.T) {
	if got := run(t, "", "version"); got.code != 0 || got.out != "test\n" {
		t.Error(got)
	}
	if got := run(t, "", "version", "-o", "ndjson"); got.out != "{\"version\":\"test\"}\n" {
		t.Error(got)
	}
}

func TestPublishSaysWhatIsNotShown(t *testing.T) {
	f := newFleet(t)
	addr := f.ServeRegion(&fakeRegion{destroyed: []string{"m-7"}, hidden: []string{"m-8"}})
	got := run(t, "", words("machine publish m-7 --app web --node "+addr, f.as(identity.Operator)...)...)
	for _, want := range []string{
		"not shown, because the id was destroyed: stop the machine, withdraw it, and start it with another id: m-7\n",
		"not shown, because another worker took the machine over: stop it, or make this copy the active one with 'firebreak machine takeover ID': m-8\n",
	} {
		if !strings.Contains(got.out, want) {
			t.Errorf("%v, want %q", got, want)
		}
	}
}

func TestACallThatEndsWithItsTimeSaysHowToGiveItMore(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	addr := f.ServeRegion(&fakeRegion{hangs: true})
	got := run(t, "", words("machine list --timeout 2s --node "+addr, f.as(identity.Operator)...)...)
	if got.code != 5 || !strings.Contains(got.err, "the request timed out: raise --timeout to wait longer") {
		t.Error(got)
	}
}
