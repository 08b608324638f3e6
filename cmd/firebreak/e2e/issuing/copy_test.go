//go:build integration

package issuing

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/machineid"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// disk is the directory of a host on a machine with an id.
type disk struct {
	*process
	f         *fleet
	machineID string
	daemon    *process
}

func (f *fleet) newDisk(role, name, machineID string) *disk {
	ip := loopback.Host()
	return &disk{f.newProcess(role, name, ip), f, machineID, f.newProcess("worker", name, ip)}
}

// original joins a host, and starts it.
func (f *fleet) original(token, role, name string) *disk {
	d := f.newDisk(role, name, "first-machine")
	d.exits(0, "join", token, "--name", name, "--address", d.ip)
	d.start(d.process)
	f.logs("msg=started", d.process)
	d.exits(0, "join")
	return d
}

// copyTo copies the disk to a machine with another address, which its configuration files get too.
func (d *disk) copyTo(name, machineID string) *disk {
	c := d.f.newDisk(d.role, name, machineID)
	poll.Until(d.f.t, "no file vanishes during the copy", func() error { return exec.Command("cp", "-aT", d.dir, c.dir).Run() })
	files, _ := filepath.Glob(c.dir + "/*.toml")
	for _, path := range files {
		c.write(filepath.Base(path), strings.NewReplacer(d.dir, c.dir, d.ip+":", c.ip+":").Replace(c.read(filepath.Base(path))))
	}
	return c
}

func (d *disk) read(pattern string) string {
	d.f.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(d.dir, pattern))
	if len(paths) != 1 {
		d.f.t.Fatalf("%s matches %q", pattern, paths)
	}
	data, err := os.ReadFile(paths[0])
	d.f.check(err)
	return string(data)
}

func (d *disk) write(name, text string) {
	d.f.check(os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600))
}

func (d *disk) command(args ...string) *exec.Cmd {
	cmd := d.f.command(d.f.program, args...)
	cmd.Env = append(cmd.Env, machineid.Variable+"="+d.machineID)
	return cmd
}

// exits runs a command with the disk's --dir, and checks its exit code.
func (d *disk) exits(code int, args ...string) {
	d.f.t.Helper()
	if r := exectest.Run(d.f.t, d.command(append(args, "--dir", d.dir)...)); r.Code != code {
		d.f.t.Fatalf("%.20q on %s: want the exit code %d, got %v", args, d.name, code, r)
	}
}

func (d *disk) start(p *process) {
	d.f.check(p.Start(d.command("run", "--role", p.role, "-c", filepath.Join(d.dir, p.role+".toml"))))
}

func (d *disk) stop() {
	d.f.check(d.Signal(syscall.SIGTERM))
	d.Wait(poll.Within)
}

// endsAsCopy waits for the exit that no supervisor follows with a restart.
func (d *disk) endsAsCopy(p *process, reason string) {
	d.f.t.Helper()
	code := p.Wait(poll.Within)
	for _, want := range []string{reason, "firebreak join TOKEN --dir " + d.dir, "firebreak join --moved --dir " + d.dir} {
		if code != exit.Config || !strings.Contains(p.Tail(), want) {
			d.f.t.Fatalf("%s of %s exits with %d, want 78 and %q:%s", p.role, d.name, code, want, p.Tail())
		}
	}
}

func (d *disk) refusesToStart(p *process, reason string) {
	d.f.t.Helper()
	d.start(p)
	d.endsAsCopy(p, reason)
}

// duplicated waits for the alarm with both addresses.
func (f *fleet) duplicated(a, b *disk) {
	f.t.Helper()
	f.shows("an alarm has both addresses of "+a.name, func(got *routerv1.FleetResponse) bool {
		return slices.ContainsFunc(got.GetTroubles(), func(t *routerv1.Trouble) bool {
			return t.GetCause() == string(alarm.NameDuplicate) && strings.Contains(t.GetText(), a.ip) && strings.Contains(t.GetText(), b.ip)
		})
	})
}

func (f *fleet) tokenFor(role string) string {
	if role == "region" {
		return f.token("--region", "iad")
	}
	return f.token("--role", role, "--uses", "3")
}

const changedID = "the machine id has changed"

func TestACopyOfAnyRoleStopsLeavesAloneAndJoinsAsANewHost(t *testing.T) {
	f := newFleet(t)
	for _, role := range []string{"region", "router", "edge", "global"} {
		token := f.tokenFor(role)
		original := f.original(token, role, role+"-1")
		leaves := original.copyTo(role+"-leaves", "second-machine")
		leaves.refusesToStart(leaves.process, changedID)
		leaves.exits(exit.Config, "join")
		leaves.exits(exit.Config, "init", "--fleet", "acme")
		leaves.exits(0, "leave")

		joins := original.copyTo(role+"-2", "third-machine")
		joins.write(role+".toml", "\ufeff"+joins.read(role+".toml")+"[log]\r\nformat = 'json'\r\n")
		f.check(joins.Start(joins.command("run", "--join", token, "--name", joins.name, "--address", joins.ip, "--dir", joins.dir)))
		f.logs(`"msg":"joined and ready"`, joins.process)
		if key := original.read("tls/*.host.key"); joins.read("tls/*.host.key") == key || joins.read("tls/*.host.key.copy-*") != key {
			t.Errorf("the copy of the %s uses the original's key, or has not kept it", role)
		}
		joins.read(role + ".copy-*/owner")
		original.exits(0, "join") // a revoked host would need a token
	}
	f.settled(10)
}

func TestADiskThatHasMovedNeedsOneCommand(t *testing.T) {
	f := newFleet(t)
	token := f.tokenFor("region")
	old := f.original(token, "region", "w1")
	old.exits(0, "join", "--files")
	f.publish(old.process, "m-1", "web", "192.0.2.1")
	old.stop()
	old.write("tls/region.machine.json", `{"host_key": "one that release 0.4 has replaced", "machine_id": "another"}`)
	old.start(old.process)
	f.must("machine", "get", "m-1", "--socket", old.socket())

	moved := old.copyTo("moved", "second-machine")
	moved.refusesToStart(moved.process, changedID)
	moved.refusesToStart(moved.daemon, changedID)
	for _, hook := range []string{"boot", "shutdown"} {
		if r := exectest.Run(t, moved.command("hook", hook, "-c", moved.dir+"/worker.toml")); !strings.Contains(r.Err, changedID) {
			t.Errorf("hook %s: %v", hook, r)
		}
	}
	moved.exits(exit.Config, "join", "--files")
	moved.exits(exit.Denied, "join", token, "--name", "w1", "--address", moved.ip)
	moved.exits(exit.Failed, "join", "--moved")
	old.stop()
	moved.exits(0, "join", "--moved")
	moved.start(moved.process)
	f.must("machine", "get", "m-1", "--socket", moved.socket())
	moved.start(moved.daemon)
	f.logs("msg=started", moved.daemon)
	f.settled(3)
}

func TestTheOriginalKeepsOrRegainsItsNameFromACopyWithItsMachineID(t *testing.T) {
	f := newFleet(t)
	token := f.tokenFor("region")
	peer := f.original(token, "region", "peer")
	original := f.original(token, "region", "w1")
	original.exits(0, "join", "--files")
	original.write("services/web.toml", "port = 8080\naddress = '192.0.2.1'\n")
	original.start(original.daemon)
	webIs := func(published bool) {
		t.Helper()
		poll.Until(t, fmt.Sprint("web is published: ", published), func() error {
			if out := f.must("machine", "list", "--socket", peer.socket()); strings.Contains(out, "started") != published {
				return errors.New(out)
			}
			return nil
		})
	}
	webIs(true)
	reason := "the original runs at " + original.ip
	early := original.copyTo("early", original.machineID)
	early.refusesToStart(early.process, reason)
	original.stop()
	early.refusesToStart(early.process, reason)

	// While the original is off, nothing tells a copy from a change of address.
	late := original.copyTo("late", original.machineID)
	late.start(late.process)
	f.must("machine", "withdraw", "web.w1.iad", "--socket", late.socket())
	f.settled(4)
	webIs(false)
	original.start(original.process)
	f.duplicated(original, late)
	if code := original.Wait(poll.Within); code != exit.Failed {
		t.Fatalf("the original exits with %d, want a restart", code)
	}
	late.endsAsCopy(late.process, reason)
	original.start(original.process)
	webIs(true)
	late.exits(0, "leave")
	original.exits(0, "join")
}

// On loopback all TCP connections come from one address, so router/health tests the addresses.
func TestARouterOrEdgeThatRunsTwiceRaisesAnAlarmWhoseRemedyWorks(t *testing.T) {
	f := newFleet(t)
	f.original(f.tokenFor("region"), "region", "w1")
	twins := map[*disk]*disk{}
	for _, role := range []string{"edge", "router"} {
		original := f.original(f.tokenFor(role), role, role+"-1")
		twin := original.copyTo(role+"-twin", original.machineID)
		f.check(os.Remove(filepath.Join(twin.dir, "tls", role+".machine.json"))) // as on an image of release 0.4
		twin.start(twin.process)
		twins[original] = twin
	}
	for original, twin := range twins {
		original.exits(exit.Usage, "leave", "--copy-of", "another")
		twin.exits(0, f.printed(original.process, "leave", alarm.NameDuplicate)...)
		original.exits(0, "join")
	}
	f.settled(5)
}

func TestACopyOfARouterGivesWayWhenTheOriginalReturns(t *testing.T) {
	f := newFleet(t)
	original := f.original(f.tokenFor("router"), "router", "r2")
	original.stop()
	twin := original.copyTo("twin", original.machineID)
	twin.start(twin.process)
	f.logs("msg=started", twin.process)
	original.start(original.process)
	twin.endsAsCopy(twin.process, "the original runs at "+original.ip)
	original.exits(0, "join")
}
