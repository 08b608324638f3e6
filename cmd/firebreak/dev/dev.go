// Package dev runs a whole federation on one machine, with real sockets and
// real certificates, feeds it with the churn of a fleet, and checks at the end
// that every tier shows exactly what is true.
package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/dev/screen"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
	"github.com/firebreak-dev/firebreak/internal/lab/trace"
	"github.com/firebreak-dev/firebreak/internal/lab/traffic"
)

// Command returns `firebreak dev`. Version is that of this binary. Ctrl-C ends the command's
// context.
func Command(version string) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a whole federation on this machine",
		Long: `Run a whole federation on this machine: regions, global nodes and routers on
loopback ports, with certificates of a throw-away authority, and invented
traffic or the replay of a trace.

With --exit-after, or at --trace-until, it stops the traffic, waits until all
is quiet, and checks that every node of each region is equal and that the
directory, the routers and a catalog show what is true. It exits 0, or 1 and
says what differs.

The other commands find it by --dev DIR, else $FIREBREAK_DEV, else the default.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := f.parse(givenIn(cmd.Flags()))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			s := &session{options: o, version: version, out: cmd.OutOrStdout(), say: newProgress(cmd.ErrOrStderr())}
			return s.run(cmd.Context())
		},
	}
	f.register(cmd.Flags())
	cmd.AddCommand(ctlCommand(), compareCommand(version), upgradeCommand(version))
	return cmd
}

// progress writes messages for a person, with the time since the start. Safe for concurrent use.
type progress struct {
	start time.Time

	mu     sync.Mutex
	out    io.Writer
	screen *screen.Screen // shows a view below the messages; nil for none
}

func newProgress(out io.Writer) *progress { return &progress{start: time.Now(), out: out} }

func (p *progress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	line = fmt.Sprintf("%7.1fs  %s", time.Since(p.start).Seconds(), line)
	if p.screen != nil {
		p.screen.Line(p.out, line)
		return
	}
	fmt.Fprintln(p.out, line)
}

// above writes further messages above the view of a screen; nil ends that.
func (p *progress) above(s *screen.Screen) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.screen = s
}

func (p *progress) sayf(format string, args ...any) { p.say(fmt.Sprintf(format, args...)) }

// run carries out the command, after its flags were parsed. Ctrl-C ends ctx.
func (s *session) run(ctx context.Context) (err error) {
	if err := s.readTrace(); err != nil {
		return exit.With(exit.Usage, err)
	}
	if s.proxy != "" {
		if _, err := proxy.Kind(s.proxy).Program(); err != nil {
			return exit.With(exit.Usage, fmt.Errorf("--edge: %w", err))
		}
	}
	dir, err := devfile.Take(s.data)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	defer dir.Close()
	former, err := s.formerPlan(dir)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	if s.binary == "" {
		if s.binary, err = os.Executable(); err != nil {
			return fmt.Errorf("find this binary: %w", err)
		}
	}
	links, err := s.readFaults(former)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	progress := s.say.say
	if s.drive != nil {
		progress = nil // each daemon would report each restart of its node
	}
	s.federation, err = real.Open(real.Config{
		Links: links,
		Dir:   dir, Spec: s.spec, Former: former, Processes: s.processes, Binary: s.binary, Portable: s.drive != nil,
		Enforce: s.enforce, NoCanary: s.noCanary, BrakeAge: s.ageOfBrake(), Schema: s.schema, Copies: s.checkpoints, CopyChild: checkpointcmd.ChildCommand(), Restore: checkpointcmd.Restore, Version: s.version, Progress: progress, Guest: s.guest,
	})
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, s.federation.Close())
		if !s.throwAway {
			s.say.say("stopped; the files stay in " + dir.Path)
		}
	}()
	if err := s.listenToOthers(); err != nil {
		return err
	}
	defer s.ctl.Close()
	s.say.sayf("starting %d nodes in %s", len(s.federation.Plan().Nodes)+len(s.federation.Plan().Guests), dir.Path)
	err = s.federation.StartAll(ctx)
	if err == nil {
		err = s.work(ctx)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil // Ctrl-C while it was starting
	}
	return err
}

// ageOfBrake returns how long an app must have run in a region for its withdrawal to count for
// the brake: a minute instead of a day, so that people can try the brake. It is longer if the
// jobs of the invented traffic last longer.
func (s *session) ageOfBrake() time.Duration {
	if s.rate > 0 {
		return cmp.Or(s.brakeAge, max(time.Minute, traffic.LongestJob(s.rate)))
	}
	return cmp.Or(s.brakeAge, time.Minute)
}

func (s *session) readTrace() error {
	if s.replay == nil {
		return nil
	}
	machines, err := trace.Open(s.replay.file, s.replay.columns)
	if err != nil {
		return err
	}
	s.events = trace.Events(machines, s.replay.until)
	s.say.sayf("trace %s: %d machines, %d events", s.replay.file, len(machines), len(s.events))
	return nil
}

func (s *session) formerPlan(dir *devfile.Dir) (*lab.Plan, error) {
	if !s.resume {
		return nil, nil
	}
	var p lab.Plan
	found, err := dir.Load(&p)
	if err != nil {
		return nil, err
	}
	if !found {
		s.say.sayf("nothing to go on with in %s: starting anew", dir.Path)
		return nil, nil
	}
	return s.former(p)
}
