// Package fleetdeploy runs `firebreak deploy` on a list of hosts, through the user's own ssh command.
//
// It first lets every host check the deploy, so that a refusal changes nothing. It then deploys one host at a
// time, region by region. The first host runs the migrations, and the first that changes in each region runs
// the trial. It stores nothing: each host keeps what its own next run needs.
package fleetdeploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/hostdeploy"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

// checksAtOnce is below the 10 unauthenticated connections that sshd allows by default, for a shared jump host.
const checksAtOnce = 8

// Request describes a deploy.
type Request struct {
	Hosts    []string // as ssh takes them; regions go in the order of their first hosts
	Dir      string   // of the project on each host; empty means the login directory
	Env      []string // NAME=VALUE
	Flags    []string // for each host's deploy, but also for taking it back
	Services []string

	Rollback, Check bool
}

// State is what a run has done to a host.
type State string

// The states.
const (
	Untouched   State = "untouched"   // it has passed its check, and the run has ended before its turn
	Deployed    State = "deployed"    // also if nothing had to change
	Failed      State = "failed"      // its own lines say what runs there
	TakenBack   State = "taken-back"  // after a bad verdict
	Unreachable State = "unreachable" // ssh has failed
)

// Host is the outcome at one host.
type Host struct {
	Host  string `json:"host"`
	State State  `json:"state"`
	hostdeploy.Result
}

// run is one deploy.
type run struct {
	Request
	shell shell
	hosts []*Host
}

// Run deploys, and passes the hosts' progress on. It returns the hosts in the order of their turns, also with an error.
func Run(ctx context.Context, req Request, progress io.Writer) ([]*Host, error) {
	if err := req.validate(); err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	r := &run{Request: req, shell: shell{dir: req.Dir, env: req.Env, progress: log.New(progress, "", 0)}}
	for _, name := range req.Hosts {
		r.hosts = append(r.hosts, &Host{Host: name, State: Untouched, Result: hostdeploy.NewResult()})
	}
	err := r.check(ctx)
	if err == nil && !req.Check {
		err = r.deploy(ctx)
	}
	return r.hosts, r.withSkipped(err)
}

func (r Request) validate() error {
	if len(r.Hosts) == 0 {
		return errors.New("the list of hosts is empty: give names as ssh takes them, such as a1,root@b1")
	}
	for _, host := range r.Hosts {
		if strings.HasPrefix(host, "-") {
			return fmt.Errorf("host %q: put options of ssh into ~/.ssh/config", host)
		}
	}
	for _, variable := range r.Env {
		if name, _, ok := strings.Cut(variable, "="); !ok || name == "" || name[0] == '-' {
			return fmt.Errorf("--env %q: want NAME=VALUE", variable)
		}
	}
	return nil
}

// args returns the arguments of the deploy at each host.
func (r *run) args(flags ...string) []string {
	if r.Rollback {
		flags = append(flags, "--rollback")
	}
	return slices.Concat(r.Flags, flags, []string{"--"}, r.Services)
}

// at runs a deploy at a host, and notes the outcome.
func (r *run) at(ctx context.Context, h *Host, success State, args []string) error {
	result, err := r.shell.deploy(ctx, h.Host, args)
	if result != nil {
		h.Result = *result
	}
	switch {
	case err == nil:
		h.State = success
	case errors.Is(err, errUnreachable):
		h.State = Unreachable
	default:
		h.State = Failed
	}
	return err
}

// check asks all hosts whether they would refuse, and sorts them by region.
func (r *run) check(ctx context.Context) error {
	var g errgroup.Group
	g.SetLimit(checksAtOnce)
	for _, h := range r.hosts {
		g.Go(func() error {
			if err := r.at(ctx, h, Untouched, r.args("--check")); h.State == Failed {
				return fmt.Errorf("nothing is deployed, because %s refuses (%w): fix that, or leave the host out", h.Host, err)
			}
			return nil
		})
	}
	if err := cmp.Or(g.Wait(), ctx.Err()); err != nil {
		return err
	}
	turn := map[string]int{}
	named := map[string]string{}
	for i, h := range r.hosts {
		turn[h.Region] = cmp.Or(turn[h.Region], i+1)
		worker := h.Region + "/" + h.Worker
		if other, ok := named[worker]; ok && h.State != Unreachable {
			return exit.Usagef("%s and %s are both the worker %s: name it once", other, h.Host, worker)
		}
		named[worker] = h.Host
	}
	slices.SortStableFunc(r.hosts, func(a, b *Host) int { return turn[a.Region] - turn[b.Region] })
	return nil
}

func (r *run) deploy(ctx context.Context) error {
	migrated := r.Rollback
	tried := map[string]bool{} // by region
	for _, h := range r.hosts {
		if h.State == Unreachable {
			continue
		}
		var flags []string
		if migrated && !r.Rollback {
			flags = append(flags, "--no-migrate")
		}
		if tried[h.Region] {
			flags = append(flags, "--no-trial")
		}
		switch err := r.at(ctx, h, Deployed, r.args(flags...)); {
		case ctx.Err() != nil:
			return fmt.Errorf("interrupted; the deploy at %s goes on to its end: run this command again afterwards", h.Host)
		case h.hasVerdict(isWorse):
			return r.takeBack(ctx, h)
		case h.State == Unreachable && migrated:
		case h.State == Unreachable:
			return fmt.Errorf("the connection to %s was lost, and a migration may still run there: run this command again", h.Host)
		case err != nil:
			return fmt.Errorf("the deploy has stopped at %s (%w), and the hosts before it keep the new release: fix that, and run this command again", h.Host, err)
		default:
			migrated = true
			tried[h.Region] = tried[h.Region] || len(h.Changed) > 0 && !h.hasVerdict(isDoubtful)
		}
	}
	return nil
}

func isWorse(v edgewait.Verdict) bool { return v.Outcome == edgewait.Worse }

// isDoubtful reports whether the new machines had errors, but too few requests for a verdict.
func isDoubtful(v edgewait.Verdict) bool { return v.Outcome == edgewait.Unknown && v.New.Errors > 0 }

func (h *Host) hasVerdict(match func(edgewait.Verdict) bool) bool {
	for _, v := range h.Verdicts {
		if match(v) {
			return true
		}
	}
	return false
}

// takeBack returns the changed hosts to what they ran before, the last one first.
func (r *run) takeBack(ctx context.Context, judged *Host) error {
	var stuck []string
	for _, h := range slices.Backward(r.hosts) {
		if len(h.Changed) == 0 {
			continue
		}
		if _, err := r.shell.deploy(ctx, h.Host, slices.Concat(r.Flags, []string{"--rollback", "--"}, h.Changed)); err != nil {
			h.State = Failed
			stuck = append(stuck, h.Host)
		} else {
			h.State = TakenBack
		}
	}
	if len(stuck) > 0 {
		return fmt.Errorf("the release was worse at %s, and may still run at %s: take it back with --rollback --hosts %[2]s", judged.Host, strings.Join(stuck, ","))
	}
	return fmt.Errorf("the release was worse at %s, so every host that it had reached went back", judged.Host)
}

// withSkipped names the unreachable hosts, unless the run has failed.
func (r *run) withSkipped(err error) error {
	var skipped []string
	for _, h := range r.hosts {
		if h.State == Unreachable {
			skipped = append(skipped, h.Host)
		}
	}
	switch {
	case err != nil || len(skipped) == 0:
		return err
	case len(skipped) == len(r.hosts):
		return exit.With(exit.Unanswered, fmt.Errorf("ssh reaches no host: check that 'ssh %s true' works without a question", skipped[0]))
	}
	return exit.With(exit.Partial, fmt.Errorf("ssh does not reach every host: once it does, run this command with --hosts %s", strings.Join(skipped, ",")))
}
