package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// devOf writes the file of a dev fleet with a global node and a router,
// and returns its directory.
func (f *fleet) devOf(global, router string) string {
	f.t.Helper()
	op := f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "dev"})
	dir := f.t.TempDir()
	dev := devfile.Dev{Fleet: "acme", Operator: &devfile.Identity{Cert: op.Cert, Key: op.Key, CA: op.CA}, Nodes: []devfile.Node{
		{Role: "global", Name: "g1", GRPC: global}, {Role: "router", Name: "r1", GRPC: router},
	}}
	if err := dev.Write(dir); err != nil {
		f.t.Fatal(err)
	}
	f.t.Setenv(devfile.EnvDir, dir)
	return dir
}

func foundIn(region string) *fakeRouter {
	return &fakeRouter{lookup: &routerpb.LookupResponse{
		Regions: []*routerpb.Found{{Region: region, Class: 1}}, Complete: true,
		Coverage: []*clusterpb.Coverage{{Region: region, State: clusterpb.CoverageState_COVERAGE_STATE_LIVE}},
	}}
}

func TestOnceAnAddressIsGivenNothingComesFromDev(t *testing.T) {
	f := newFleet(t)
	router := f.ServeRouter(foundIn("iad"))
	dir := f.devOf(f.global(&fakeGlobal{}), router)
	if got := run(t, "", "region", "add", "fra"); got.code != 0 {
		t.Fatalf("the dev fleet by itself: %v", got)
	}
	for _, line := range []string{
		"region add fra --router " + router, // no certificate is given
		"where web --node " + router,
		"where web --router " + router, // no certificate is given
		"machine list --node iad/w1 --socket x.sock",
		"where web --dev " + dir + " --context prod",
	} {
		if got := run(t, "", words(line)...); got.code != 2 {
			t.Errorf("%s: %v", line, got)
		}
	}
	t.Setenv("FIREBREAK_ROUTER", router)
	if got := run(t, "", "region", "add", "fra"); got.code != 2 {
		t.Errorf("a variable is an address too: %v", got)
	}
	if got := run(t, "", "where", "web", "--dev", dir); got.code != 0 {
		t.Errorf("--dev takes all from there: %v", got)
	}
}

func TestVariablesStandForFlags(t *testing.T) {
	f := newFleet(t)
	me := f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "me"})
	t.Setenv("FIREBREAK_ROUTER", fleettest.Nowhere(t)+","+f.ServeRouter(foundIn("iad")))
	t.Setenv("FIREBREAK_CERT", me.Cert)
	t.Setenv("FIREBREAK_KEY", me.Key)
	t.Setenv("FIREBREAK_CA", me.CA)
	if got := run(t, "", "where", "web"); got.code != 0 {
		t.Errorf("%v", got)
	}
	if got := run(t, "", "machine", "list", "--node", f.ServeRegion(&fakeRegion{})); got.code != 0 {
		t.Errorf("an address flag beside a certificate of variables: %v", got)
	}
	if got := run(t, "", "where", "web", "--router", f.ServeRouter(foundIn("ams"))); !strings.Contains(got.out, "ams") {
		t.Errorf("a flag counts first: %v", got)
	}
}

func TestACommandForOneNodeIgnoresARouterOnlyBesideThatNode(t *testing.T) {
	f := newFleet(t)
	node := f.ServeRegion(&fakeRegion{})
	list := words("machine list --router "+fleettest.Nowhere(t), f.as(identity.Operator)...)
	if got := run(t, "", append(list, "--node", node)...); got.code != 0 {
		t.Errorf("with --node: %v", got)
	}
	t.Setenv("FIREBREAK_NODE", node)
	if got := run(t, "", list...); got.code != 2 || !strings.Contains(got.err, "use --node instead of --router") {
		t.Errorf("without --node: %v", got)
	}
	if got := run(t, "", "where", "web", "--node", node); got.code != 2 || !strings.Contains(got.err, "use --router instead") {
		t.Errorf("a command for routers: %v", got)
	}
}

func TestContextsNameFleets(t *testing.T) {
	f := newFleet(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(devfile.EnvDir, "") // this variable would take precedence over the context
	me := f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "me"})
	with := " --cert " + me.Cert + " --key " + me.Key + " --ca " + me.CA
	for _, step := range []struct {
		line string
		code int
		says string
	}{
		{"context set prod --router " + f.ServeRouter(foundIn("iad")) + with, 0, "context use prod"},
		{"context set test --router " + f.ServeRouter(foundIn("ams")) + with, 0, ""},
		{"context set bad --router nonsense" + with, 2, "nonsense"},
		{"context set bad --router 127.0.0.1:1", 2, "must be given together"},
		{"context set bad" + with, 2, "give --router"},
		{"context set dev --router 127.0.0.1:1" + with, 2, "not a valid context name"},
		{"context use prdo", 2, "prod, test"},
		{"context use prod", 0, ""},
		{"where web", 0, "iad"},
		{"where web --context test", 0, "ams"},
		{"context list", 0, "*        prod"},
		{"context set prod --router " + f.ServeRouter(foundIn("fra")) + ",127.0.0.1:1", 0, "commands use it"},
		{"where web", 0, "fra"}, // the context has kept its certificate
		{"context set prod --router nonsense", 2, "nonsense"},
		{"context set prod --router 127.0.0.1:1 --cert " + me.Cert, 2, "must be given together"},
		{"context set prod", 2, "give --router"},
		{"where web", 0, "fra"},
		{"context remove prod", 0, ""},
		{"context remove prod", 3, ""},
		{"where web", 2, "no fleet to connect to"},
	} {
		if got := run(t, "", words(step.line)...); got.code != step.code || !strings.Contains(got.out+got.err, step.says) {
			t.Errorf("%s: %v", step.line, got)
		}
	}
}

// Service users may have no home directory, or that of another user.
func TestAHomeWithoutContextsIsNoAlarm(t *testing.T) {
	f := newFleet(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_CONFIG_HOME", file)
	if got := run(t, "", words("where web --router "+f.ServeRouter(foundIn("iad")), f.as(identity.Operator)...)...); got.code != 0 {
		t.Error(got)
	}
}

func TestAFleetThatStartsIsNotMissing(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(devfile.EnvDir, dir)
	if got := run(t, "", "status"); got.code != 2 || !strings.Contains(got.err, "no fleet to connect to") {
		t.Errorf("none: %v", got)
	}
	lock, err := os.Create(filepath.Join(dir, ".firebreak-dev.lock")) // firebreak dev holds this lock while it runs
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "", "status"); got.code != 5 || !strings.Contains(got.err, "is starting") {
		t.Errorf("one that starts: %v", got)
	}
}

func TestAnUnreachableAddressStandsThereOnce(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Client)
	addr := fleettest.Nowhere(t)
	socket := filepath.Join(shortdir.New(t), "none.sock")
	for line, name := range map[string]string{
		"where web --router " + addr: addr, "machine list --node " + addr: addr, "machine list --socket " + socket: socket, "status --node " + addr: addr,
	} {
		got := run(t, "", words(line, me...)...)
		if got.code != 5 || strings.Count(got.err, name) > 1 || !strings.Contains(got.out+got.err, name) {
			t.Errorf("%s: %v", line, got)
		}
	}
}

func TestAddressesAreRefusedWithTheFormThatIsWanted(t *testing.T) {
	for address, want := range map[string]string{"::1:7601": "[::1]:7601", "http://127.0.0.1:7601/": "without a scheme"} {
		if got := run(t, "", "status", "--node", address); got.code != 2 || !strings.Contains(got.err, want) {
			t.Errorf("%s: %v", address, got)
		}
	}
}

// A flag with an unset shell variable is empty. The command would otherwise ask
// the dev fleet, or all regions.
func TestFlagsWithNothingInThemAreRefused(t *testing.T) {
	f := newFleet(t)
	f.devOf("127.0.0.1:1", "127.0.0.1:1")
	for _, args := range [][]string{
		{"region", "drain", "ams", "--node", ""}, {"where", "web", "--router", ""}, {"query", "SELECT 1", "--region", ""},
		{"region", "reseed", "ams", "--from", "copies", "--of", "w1", "--at", ""}, {"region", "reseed", "ams", "--join", ""},
	} {
		if got := run(t, "", args...); got.code != 2 || !strings.Contains(got.err, args[len(args)-2]+" is empty") {
			t.Errorf("%q: %v", args, got)
		}
	}
	for _, command := range []string{"region add ams --generation=", "schema apply nowhere --plan="} {
		if got := run(t, "", words(command)...); strings.Contains(got.err, "is empty") {
			t.Errorf("%s: %v", command, got)
		}
	}
	dir := filepath.Join(t.TempDir(), "ca")
	for _, command := range []string{"tls init --fleet acme", "tls issue --role router --name r1 --region= --file= --out " + dir} {
		if got := run(t, "", words(command, "--dir", dir)...); got.code != 0 {
			t.Errorf("%s: %v", command, got)
		}
	}
}
