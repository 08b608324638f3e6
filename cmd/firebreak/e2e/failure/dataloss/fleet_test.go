//go:build integration

package dataloss

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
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
	*harness.Fleet
	t     *testing.T
	first *host            // the host of init, with a global node and a router
	hosts map[string]*host // by name, without the lost ones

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
	f.first.Init(t, initFlags...)
	return f
}

// newOperator returns a fleet with only the operator's own machine.
func newOperator(t *testing.T) *fleet {
	t.Helper()
	t.Parallel()
	f := &fleet{Fleet: harness.New(t), t: t, hosts: map[string]*host{}, fill: map[string]string{}}
	f.Operator = f.AddHost("operator")
	return f
}

// saveAuthority copies the directory of the CA off the first host, and returns the copy.
func (f *fleet) saveAuthority() string {
	f.t.Helper()
	safe := filepath.Join(f.Dir, "safe")
	harness.Check(f.t, exec.Command("cp", "-a", f.first.Path("authority"), safe).Run())
	return safe
}

// add joins a new host with a new token, and waits for it.
func (f *fleet) add(name string, tokenFlags ...string) *host {
	f.t.Helper()
	h := f.newHost(name)
	h.Join(f.t, f.Operator.Token(f.t, tokenFlags...))
	return h
}

// addRegion adds the hosts REGION-1 and so on, and the table notes. Each host writes a row and
// publishes a machine of the app REGION-app. The fleet expects them from then on.
func (f *fleet) addRegion(region string, size int) (hosts []*host) {
	f.t.Helper()
	token := f.Operator.Token(f.t, "--region", region)
	for i := range size {
		h := f.newHost(fmt.Sprint(region, "-", i+1))
		h.Join(f.t, token)
		f.Operator.Run(f.t, "join", "--dir", h.Dir)
		hosts = append(hosts, h)
	}
	schema := f.t.TempDir()
	harness.Check(f.t, os.WriteFile(filepath.Join(schema, "notes.sql"), []byte("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);\n"), 0o600))
	f.Operator.Run(f.t, "schema", "apply", schema, "--socket", hosts[0].Socket())
	var ids []string
	for _, h := range hosts {
		h.Observe(f.t, "", "query", "--socket", h.Socket(), "SELECT id FROM notes") // the table has arrived
		f.Operator.Run(f.t, "exec", "--socket", h.Socket(), "INSERT OR REPLACE INTO notes (id) VALUES (?)", "note-"+h.Name)
		f.Operator.Run(f.t, "machine", "publish", "m-"+h.Name, "--app", region+"-app", "--address", h.IP, "--port", "http=80/tcp",
			"--socket", h.Socket())
		ids = append(ids, "note-"+h.Name, "m-"+h.Name)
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
		r := f.Operator.Try(f.t, args...)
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
