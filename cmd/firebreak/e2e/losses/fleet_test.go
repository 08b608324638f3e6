//go:build integration

package losses

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
)

var (
	build = sync.OnceValues(func() (string, error) { return gobuild.Program(context.Background(), "cmd/firebreak") })
	poll  = exectest.Poll{Within: 3 * time.Minute, Every: time.Second}
)

// The tests mostly wait, so more run at once than there are processors. All at once would starve the
// fleets of other packages.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// fleet is a fleet and its operator. Not safe for concurrent use.
type fleet struct {
	t            *testing.T
	program, dir string
	first        *host            // the host of init, with a global node and a router
	hosts        map[string]*host // by name, without the lost ones

	// Each function checks data that must survive a recovery, and returns an error if it is missing.
	expected []func() error
	// fill maps the placeholders of printed commands to the values that the operator types.
	fill map[string]string
}

// newFleet runs init on the host "first", and starts its roles. The test runs in parallel.
func newFleet(t *testing.T, initFlags ...string) *fleet {
	t.Helper()
	f := newOperator(t)
	f.first = f.newHost("first")
	f.first.init(initFlags...)
	return f
}

// newOperator returns a fleet without any host.
func newOperator(t *testing.T) *fleet {
	t.Helper()
	t.Parallel()
	f := &fleet{t: t, hosts: map[string]*host{}, fill: map[string]string{}}
	var err error
	f.program, err = build()
	f.check(err)
	f.dir, err = os.MkdirTemp("", "fb") // the paths of sockets must be short
	f.check(err)
	t.Cleanup(func() { _ = os.RemoveAll(f.dir) })
	return f
}

func (f *fleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) command(args ...string) *exec.Cmd {
	cmd := exec.Command(f.program, args...)
	cmd.Dir = f.dir
	cmd.Env = []string{"XDG_CONFIG_HOME=" + f.dir, "XDG_STATE_HOME=" + f.dir}
	return cmd
}

// run runs a command once.
func (f *fleet) run(args ...string) exectest.Result {
	f.t.Helper()
	return exectest.Run(f.t, f.command(args...))
}

// must runs a command until it succeeds.
func (f *fleet) must(args ...string) (r exectest.Result) {
	f.t.Helper()
	poll.Until(f.t, fmt.Sprintf("%.40s", strings.Join(args, " ")), func() error {
		r = f.run(args...)
		if r.Code != 0 {
			return errors.New(r.String())
		}
		return nil
	})
	return r
}

// saveAuthority copies the directory of the CA off the first host, and returns the copy.
func (f *fleet) saveAuthority() string {
	f.t.Helper()
	safe := filepath.Join(f.dir, "safe")
	f.check(exec.Command("cp", "-a", f.first.path("authority"), safe).Run())
	return safe
}

// token creates a token, and returns the arguments of the printed join command.
func (f *fleet) token(flags ...string) []string {
	f.t.Helper()
	return f.printed(f.must(append([]string{"token", "create"}, flags...)...).Out, "join")
}

// add joins a new host with a new token, and starts it.
func (f *fleet) add(name string, tokenFlags ...string) *host {
	f.t.Helper()
	h := f.newHost(name)
	h.join(f.token(tokenFlags...)...)
	return h
}

// addRegion adds the hosts REGION-1 and so on, and the table notes. Each host writes a row and
// publishes a machine of the app REGION-app. The fleet expects them from then on.
func (f *fleet) addRegion(region string, size int) (hosts []*host) {
	f.t.Helper()
	join := f.token("--region", region)
	for i := range size {
		h := f.newHost(fmt.Sprint(region, "-", i+1))
		h.join(join...)
		f.must("join", "--dir", h.dir)
		hosts = append(hosts, h)
	}
	schema := f.t.TempDir()
	f.check(os.WriteFile(filepath.Join(schema, "notes.sql"), []byte("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);\n"), 0o600))
	f.must("schema", "apply", schema, "--socket", hosts[0].socket())
	var ids []string
	for _, h := range hosts {
		f.must("exec", "--socket", h.socket(), "INSERT OR REPLACE INTO notes (id) VALUES (?)", "note-"+h.name)
		f.must("machine", "publish", "m-"+h.name, "--app", region+"-app", "--address", h.ip, "--port", "http=80/tcp",
			"--socket", h.socket())
		ids = append(ids, "note-"+h.name, "m-"+h.name)
	}
	f.expectOutput(ids, "query", "--region", region, "SELECT id FROM notes UNION ALL SELECT id FROM fleet_machines")
	for _, h := range hosts {
		f.seen(h, size) // and with the machines, the table
	}
	return hosts
}

// expectOutput makes the fleet expect texts in the output of a command.
func (f *fleet) expectOutput(texts []string, args ...string) {
	f.expected = append(f.expected, func() error {
		r := f.run(args...)
		for _, text := range texts {
			if !strings.Contains(r.Out, text) {
				return fmt.Errorf("%q lacks %s: %v", args, text, r)
			}
		}
		return nil
	})
}

// missing returns the first thing that the fleet should have and lacks, or nil.
func (f *fleet) missing() error {
	for _, has := range f.expected {
		if err := has(); err != nil {
			return err
		}
	}
	return nil
}
