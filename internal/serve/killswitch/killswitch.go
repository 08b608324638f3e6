// Package killswitch reads the kill switches that an operator sets in a file on
// the host. They work even if every peer, every router and the network are
// down. The file is checked every second. If it cannot be read after a change,
// the switches stay as they were, and State shows the error: a typo during an
// incident must not turn a switch off.
package killswitch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// period is the interval between checks of the file.
const period = time.Second

// Switches is the content of a control file. Each role supports some of them:
// see Open.
type Switches struct {
	FreezeEgress  bool     `toml:"freeze_egress" doc:"send no replicated data to peers; they catch up afterwards"`
	ServeLastGood bool     `toml:"serve_last_good" doc:"keep the current directory (which apps run in which regions), and ignore updates from the global nodes"`
	DenyNode      []string `toml:"deny_node" doc:"nodes to stop communicating with"`
	DenyApp       []string `toml:"deny_app" doc:"apps whose lookups are refused, and whose new and changed machines stay in their regions; ends, state and health still reach all proxies"`
	NoCanary      bool     `toml:"no_canary" doc:"send each change to other regions immediately, even one that no proxy (canary) has survived or that an operator denied; a proxy still withholds what has broken it"`
}

// The keys of Switches that nodes and routers support.
var (
	NodeSwitches   = []string{"freeze_egress", "deny_node"}
	RouterSwitches = []string{"serve_last_good", "deny_node", "deny_app", "no_canary"}
)

// State is the current state of a Control.
type State struct {
	Switches
	Source string // path of the file; empty if there is none
	Error  string // why the last change of the file is not in force; empty if it is
}

// Control follows one control file. A nil Control has every switch off. Safe
// for concurrent use.
type Control struct {
	path      string
	supported []string
	log       *slog.Logger

	state   atomic.Pointer[State]
	applied []byte // contents of the file when the switches were last set; owned by Open, then by Run
}

// Open reads the control file at path. If the file is missing or path is empty,
// every switch is off. A file that cannot be read is an error, because a node
// must not start with switches that its operator did not set. So is a switch
// that is not in supported. Without supported, the process supports NodeSwitches.
func Open(path string, log *slog.Logger, obeys ...string) (*Control, error) {
	if len(obeys) == 0 {
		obeys = NodeSwitches
	}
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	c := &Control{path: path, supported: obeys, log: log}
	c.state.Store(&State{Source: path})
	if path == "" {
		return c, nil
	}
	data, err := read(path)
	if err != nil {
		return nil, fmt.Errorf("control file: %w", err)
	}
	s, err := parse(path, data, obeys)
	if err != nil {
		return nil, fmt.Errorf("control file: %w", err)
	}
	c.applied = data
	c.state.Store(&State{Switches: s, Source: path})
	return c, nil
}

// Run applies changes of the file until ctx ends.
func (c *Control) Run(ctx context.Context) error {
	if c.path == "" {
		<-ctx.Done()
		return nil
	}
	for backoff.Wait(ctx, beat.Until(period)) == nil {
		c.reload()
	}
	return nil
}

// reload reads the file once and applies its change. If that fails, it keeps
// the switches and records the error.
func (c *Control) reload() {
	before := c.State()
	data, err := read(c.path)
	if err == nil && before.Error == "" && bytes.Equal(data, c.applied) {
		return
	}
	var s Switches
	if err == nil && data != nil && len(data) == 0 && before.String() != "" {
		err = fmt.Errorf("%s is empty: to turn all switches off, remove it or write a comment into it", c.path) // editors truncate a file before they write it, and a full disk leaves it empty
	}
	if err == nil {
		s, err = parse(c.path, data, c.supported)
	}
	if err != nil {
		if before.Error != err.Error() {
			c.log.Error("control file rejected: the switches are unchanged", "path", c.path, "err", err)
		}
		before.Error = err.Error()
		c.state.Store(&before)
		return
	}
	c.applied = data
	c.state.Store(&State{Switches: s, Source: c.path})
	c.log.Info("control file applied", "path", c.path, "switches", s.String())
}

// FreezeEgress reports whether this node must send no replicated data.
func (c *Control) FreezeEgress() bool { return c.load().FreezeEgress }

// DenyNode reports whether connections with n are refused.
func (c *Control) DenyNode(n record.Node) bool {
	return slices.Contains(c.load().DenyNode, string(n))
}

// ServeLastGood reports whether a router must keep its directory unchanged.
func (c *Control) ServeLastGood() bool { return c.load().ServeLastGood }

// NoCanary reports whether a router must send each change to all proxies at once.
func (c *Control) NoCanary() bool { return c.load().NoCanary }

// DenyApp reports whether a router must not answer requests for app.
func (c *Control) DenyApp(app fleet.App) bool {
	return slices.Contains(c.load().DenyApp, string(app))
}

// Alarms returns the alarms about switches that are on, and about a change of the file
// that is not in force.
func (c *Control) Alarms() (out alarm.Findings) {
	s := c.State()
	if on := s.String(); on != "" {
		out.Raise(alarm.SwitchesOn, alarm.Args{"file": s.Source, "switches": on})
	}
	if s.Error != "" {
		out.Raise(alarm.ControlInvalid, alarm.Args{"file": s.Source, "detail": strings.ReplaceAll(s.Error, "\n", "; ")})
	}
	return out
}

// String lists the switches that are on.
func (s Switches) String() string {
	var on []string
	for _, f := range configfile.Fields(s) {
		if !f.Value.IsZero() {
			on = append(on, fmt.Sprintf("%s = %v", f.Key, f.Value))
		}
	}
	return strings.Join(on, ", ")
}

var off State

func (c *Control) load() *State {
	if c == nil {
		return &off
	}
	return c.state.Load()
}

// State returns the current switches and the error of the last change, if any.
func (c *Control) State() State {
	s := *c.load()
	s.Switches.DenyNode = slices.Clone(s.Switches.DenyNode)
	s.Switches.DenyApp = slices.Clone(s.Switches.DenyApp)
	return s
}

// read returns the contents of the file, or nil if there is no file.
func read(path string) ([]byte, error) {
	data, err := configfile.ReadText(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// key matches a key at the start of a line. parse replaces dashes in it by
// underscores, which does not move any text.
var key = regexp.MustCompile(`(?m)^[ \t]*[a-z_-]+[ \t]*=`)

func parse(path string, data []byte, obeys []string) (Switches, error) {
	data = key.ReplaceAllFunc(data, func(k []byte) []byte { return bytes.ReplaceAll(k, []byte("-"), []byte("_")) })
	var s Switches
	var problems configfile.Problems
	if err := configfile.Decode(path, data, &s); err != nil && !errors.As(err, &problems) {
		return Switches{}, err
	}
	var more []configfile.Problem
	bad := func(key string, err error) {
		if err != nil {
			more = append(more, configfile.Problem{Key: key, Text: err.Error()})
		}
	}
	for _, f := range configfile.Fields(s) {
		if !f.Value.IsZero() && !slices.Contains(obeys, f.Key) {
			bad(f.Key, fmt.Errorf("has no effect on this process, which supports only %s", strings.Join(obeys, ", ")))
		}
	}
	// Names have no capitals or spaces, so lower case and trimming cannot make a
	// name refer to another node.
	for i, name := range s.DenyNode {
		s.DenyNode[i] = strings.ToLower(strings.TrimSpace(name))
		bad("deny_node", fleet.Worker(s.DenyNode[i]).Check())
	}
	for i, name := range s.DenyApp {
		s.DenyApp[i] = strings.ToLower(strings.TrimSpace(name))
		bad("deny_app", fleet.App(s.DenyApp[i]).Check())
	}
	slices.Sort(s.DenyNode)
	slices.Sort(s.DenyApp)
	s.DenyNode, s.DenyApp = slices.Compact(s.DenyNode), slices.Compact(s.DenyApp)
	if problems = problems.Merge(configfile.Locate(path, data, more)); len(problems) > 0 {
		return Switches{}, problems
	}
	return s, nil
}
