//go:build integration

package issuing

import (
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/machineid"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// disk is the directory of a host on a machine with an id.
type disk struct {
	process
	t         *testing.T
	f         *fleet
	machineID string
}

func (f *fleet) newDisk(role, name, machineID string) *disk {
	h := f.AddHost(name)
	h.Env = []string{machineid.Variable + "=" + machineID}
	return &disk{process{h, role}, f.t, f, machineID}
}

// original joins a host, and waits until it is ready.
func (f *fleet) original(token, role, name string) *disk {
	f.t.Helper()
	d := f.newDisk(role, name, "first-machine")
	d.Join(f.t, token)
	d.exits(0, "join")
	return d
}

// copyTo copies the disk to a machine with another address, which its configuration files get too.
func (d *disk) copyTo(name, machineID string) *disk {
	d.t.Helper()
	c := d.f.newDisk(d.role, name, machineID)
	for line := range strings.Lines(exectest.Run(d.t, d.Exec("cp", "-aT", d.Dir, c.Dir)).Err) {
		if !strings.Contains(line, "No such file") { // a running process renames its temporary files
			d.t.Fatal(line)
		}
	}
	files, _ := filepath.Glob(c.Path("*.toml"))
	for _, path := range files {
		file := filepath.Base(path)
		c.Write(d.t, file, strings.NewReplacer(d.Dir, c.Dir, d.IP+":", c.IP+":").Replace(c.Read(file)))
	}
	return c
}

// readMatch returns the text of the only file that matches a pattern.
func (d *disk) readMatch(pattern string) string {
	d.t.Helper()
	paths, _ := filepath.Glob(d.Path(pattern))
	if len(paths) != 1 {
		d.t.Fatalf("%s matches %q", pattern, paths)
	}
	data, err := os.ReadFile(paths[0])
	harness.Check(d.t, err)
	return string(data)
}

// exits runs a command with the disk's --dir, and checks its exit code.
func (d *disk) exits(code int, args ...string) {
	d.t.Helper()
	if r := d.Try(d.t, append(args, "--dir", d.Dir)...); r.Code != code {
		d.t.Fatalf("%.20q on %s: want the exit code %d, got %v", args, d.Name, code, r)
	}
}

// launch starts a role that may exit at once.
func (d *disk) launch(role string) *exectest.Process { return d.Launch(d.t, role, d.RoleCommand(role)) }

// endsAsCopy waits for the exit that no supervisor follows with a restart.
func (d *disk) endsAsCopy(role, reason string) {
	d.t.Helper()
	p := d.Process(role)
	code := p.Wait(harness.Patience)
	for _, want := range []string{reason, "firebreak join TOKEN --dir " + d.Dir, "firebreak join --moved --dir " + d.Dir} {
		if code != exit.Config || !strings.Contains(p.Tail(), want) {
			d.t.Fatalf("%s of %s exits with %d, want 78 and %q:%s", role, d.Name, code, want, p.Tail())
		}
	}
}

func (d *disk) refusesToStart(role, reason string) {
	d.t.Helper()
	d.launch(role)
	d.endsAsCopy(role, reason)
}

// duplicated waits for the alarm with both addresses.
func (f *fleet) duplicated(a, b *disk) {
	f.t.Helper()
	f.shows("an alarm has both addresses of "+a.Name, func(got *routerv1.FleetResponse) bool {
		return slices.ContainsFunc(got.GetTroubles(), func(t *routerv1.Trouble) bool {
			return t.GetCause() == string(alarm.NameDuplicate) && strings.Contains(t.GetText(), a.IP) && strings.Contains(t.GetText(), b.IP)
		})
	})
}

func (f *fleet) tokenFor(role string) string {
	if role == "region" {
		return f.Operator.Token(f.t, "--region", "iad")
	}
	return f.Operator.Token(f.t, "--role", role, "--uses", "3")
}

const changedID = "the machine id has changed"

func TestACopyOfAnyRoleStopsLeavesAloneAndJoinsAsANewHost(t *testing.T) {
	f := newFleet(t)
	for _, role := range []string{"region", "router", "edge", "global"} {
		token := f.tokenFor(role)
		original := f.original(token, role, role+"-1")
		leaves := original.copyTo(role+"-leaves", "second-machine")
		leaves.refusesToStart(leaves.role, changedID)
		leaves.exits(exit.Config, "join")
		leaves.exits(exit.Config, "init", "--fleet", "acme")
		leaves.exits(0, "leave")

		joins := original.copyTo(role+"-2", "third-machine")
		joins.Write(t, role+".toml", "\ufeff"+joins.Read(role+".toml")+"[log]\r\nformat = 'json'\r\n")
		joins.Launch(t, role, joins.Command(append([]string{"run", "--join", token}, joins.Flags()...)...))
		f.logs(`"msg":"joined and ready"`, joins.process)
		if key := original.readMatch("tls/*.host.key"); joins.readMatch("tls/*.host.key") == key || joins.readMatch("tls/*.host.key.copy-*") != key {
			t.Errorf("the copy of the %s uses the original's key, or has not kept it", role)
		}
		joins.readMatch(role + ".copy-*/owner")
		original.exits(0, "join") // a revoked host would need a token
	}
	f.settled(10)
}

func TestACommandOnACopyOfTheFirstHostLeavesTheFleetAlone(t *testing.T) {
	f := newFleet(t)
	original := f.original(f.tokenFor("region"), "region", "w1")
	original.Write(t, "operator/operator.pem", f.first.Read("operator/operator.pem"))
	drain := func(d *disk) exectest.Result {
		return d.Try(t, "drain", "region/iad", "--cert", d.Path("operator/operator.pem"))
	}
	r := drain(original.copyTo("copy", "second-machine"))
	if r.Code != exit.Config || !strings.Contains(r.Err, "this host is a copy of w1") || !strings.Contains(r.Err, "fleet acme") {
		t.Errorf("drain on the copy: %v", r)
	}
	if r := f.Operator.Run(t, "region", "list"); strings.Contains(r.Out, "drain") {
		t.Errorf("the copy has drained the region: %v", r)
	}
	if r := drain(original); r.Code != 0 {
		t.Errorf("drain on the original: %v", r)
	}
	if r := f.Operator.Run(t, "region", "list"); !strings.Contains(r.Out, "drain") {
		t.Errorf("the original has not drained the region: %v", r)
	}
}

func TestADiskThatHasMovedNeedsOneCommand(t *testing.T) {
	f := newFleet(t)
	token := f.tokenFor("region")
	old := f.original(token, "region", "w1")
	old.exits(0, "join", "--files")
	old.exits(exit.Usage, "join", "--checkpoints", t.TempDir())
	old.exits(0, "join", "--checkpoints", old.Path("checkpoints"))
	f.publish(old.process, "m-1", "web", "192.0.2.1")
	old.Stop(old.role)
	old.Write(t, "tls/region.machine.json", `{"host_key": "one that a renewal has replaced", "machine_id": "another"}`)
	old.Start(t, "region")
	f.Operator.Observe(t, "", "machine", "get", "m-1", "--socket", old.Socket())

	moved := old.copyTo("moved", "second-machine")
	moved.refusesToStart(moved.role, changedID)
	moved.refusesToStart("worker", changedID)
	for _, hook := range []string{"boot", "shutdown"} {
		if r := moved.Try(t, "hook", hook, "-c", moved.Path("worker.toml")); !strings.Contains(r.Err, changedID) {
			t.Errorf("hook %s: %v", hook, r)
		}
	}
	moved.exits(exit.Config, "join", "--files")
	moved.exits(exit.Denied, "join", token, "--name", "w1", "--address", moved.IP)
	moved.exits(exit.Failed, "join", "--moved")
	old.Stop(old.role)
	moved.exits(0, "join", "--moved")
	moved.Start(t, "region")
	f.Operator.Observe(t, "", "machine", "get", "m-1", "--socket", moved.Socket())
	moved.launch("worker")
	moved.AwaitLog(t, "worker", "msg=started")
	f.settled(3)
}

func TestTheOriginalKeepsOrRegainsItsNameFromACopyWithItsMachineID(t *testing.T) {
	f := newFleet(t)
	token := f.tokenFor("region")
	peer := f.original(token, "region", "peer")
	original := f.original(token, "region", "w1")
	original.exits(0, "join", "--files")
	web := httptest.NewServer(nil) // its port is watched while the daemon is silent
	defer web.Close()
	original.Write(t, "services/web.toml", fmt.Sprintf("port = %d\naddress = '127.0.0.1'\n", web.Listener.Addr().(*net.TCPAddr).Port))
	original.launch("worker")
	webIs := func(published bool) {
		t.Helper()
		harness.AwaitCommands(t, fmt.Sprint("web is published: ", published), func() error {
			if r := peer.Try(t, "machine", "list", "--socket", peer.Socket()); r.Code != 0 || strings.Contains(r.Out, "started") != published {
				return errors.New(r.String())
			}
			return nil
		})
	}
	webIs(true)
	reason := "the original runs at " + original.IP
	early := original.copyTo("early", original.machineID)
	early.refusesToStart(early.role, reason)
	original.Stop(original.role)
	early.refusesToStart(early.role, reason)

	// While the original is off, nothing tells a copy from a change of address.
	late := original.copyTo("late", original.machineID)
	late.Start(t, "region")
	late.AwaitReady(t, "region")
	late.Observe(t, "", "machine", "get", "web.w1.iad", "--socket", late.Socket())
	late.Run(t, "machine", "withdraw", "web.w1.iad", "--socket", late.Socket())
	f.settled(4)
	webIs(false)
	returned := original.launch("region")
	f.duplicated(original, late)
	if code := returned.Wait(harness.Patience); code != exit.Failed {
		t.Fatalf("the original exits with %d, want a restart", code)
	}
	late.endsAsCopy(late.role, reason)
	original.Start(t, "region")
	webIs(true)
	late.exits(0, "leave")
	original.exits(0, "join")
}

// On loopback all TCP connections come from one address, so router/monitor/health tests the addresses.
func TestARouterThatRunsTwiceRaisesAnAlarmWhoseRemedyWorks(t *testing.T) {
	f := newFleet(t)
	f.original(f.tokenFor("region"), "region", "w1")
	original := f.original(f.tokenFor("router"), "router", "router-1")
	twin := original.copyTo("router-twin", original.machineID)
	harness.Check(t, os.Remove(twin.Path("tls/router.machine.json"))) // so only the fleet can notice the copy
	twin.Start(t, "router")
	original.exits(exit.Usage, "leave", "--copy-of", "another")
	twin.exits(0, f.printed(original.process, "leave", alarm.NameDuplicate)...)
	original.exits(0, "join")
	f.settled(4)
}

func TestACopyOfARunningEdgeExitsAndJoinsAsANewHost(t *testing.T) {
	f := newFleet(t)
	f.original(f.tokenFor("region"), "region", "w1")
	token := f.tokenFor("edge")
	original := f.original(token, "edge", "e1")
	twin := original.copyTo("twin", original.machineID)
	twin.refusesToStart("edge", "the original runs at ")
	twin.refusesToStart("edge", "the original runs at ")
	twin.Join(t, token)
	twin.exits(0, "join")
	original.exits(0, "join")
	f.settled(5)
}

func TestAnEdgeWithAnotherHomeThanItsCertificateExitsUntilItJoinsAgain(t *testing.T) {
	f := newFleet(t)
	f.original(f.tokenFor("region"), "region", "w1")
	edge := f.original(f.Operator.Token(t, "--role", "edge", "--region", "ams"), "edge", "e1")
	hasHome := func(home string) {
		t.Helper()
		f.shows("e1 has the home "+home, func(got *routerv1.FleetResponse) bool {
			return slices.ContainsFunc(got.GetProcesses(), func(p *routerv1.Process) bool { return p.GetEdgeReport().GetPlace().GetHome() == home })
		})
	}
	edge.Stop("edge")
	file := edge.Read("edge.toml")
	edge.Write(t, "edge.toml", strings.Replace(file, `home = "ams"`, `home = "iad"`, 1))
	p := edge.launch("edge")
	if code := p.Wait(harness.Patience); code != exit.Config || !strings.Contains(p.Tail(), "token create --role edge --region iad") {
		t.Fatalf("the edge exits with %d:%s", code, p.Tail())
	}
	edge.Join(t, f.Operator.Token(t, "--role", "edge", "--region", "iad"))
	hasHome("iad")

	edge.Stop("edge")
	edge.Write(t, "edge.toml", strings.Replace(file, `home = "ams"`, "", 1))
	edge.Start(t, "edge")
	if r := edge.Try(t, "join", "--dir", edge.Dir); r.Code != 0 || !strings.Contains(r.Out, "with the home iad") {
		t.Errorf("without the key: %v", r)
	}
	hasHome("iad")
}

func TestACopyOfARouterGivesWayWhenTheOriginalReturns(t *testing.T) {
	f := newFleet(t)
	original := f.original(f.tokenFor("router"), "router", "r2")
	original.Stop(original.role)
	twin := original.copyTo("twin", original.machineID)
	twin.Start(t, "router")
	f.logs("msg=started", twin.process)
	original.Start(t, "router")
	twin.endsAsCopy(twin.role, "the original runs at "+original.IP)
	original.exits(0, "join")
}
