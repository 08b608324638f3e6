package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/clone"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

const (
	fromVariable  = "$" + cmdflag.TokenVariable // the value of --join if it has none
	rejoinWithin  = 10 * time.Second            // then a process starts with the certificate that it has
	attemptWithin = 12 * time.Second            // for a later attempt; a global node that drops packets costs 3 s
	checkWithin   = 2 * time.Minute
)

// joinFlags are the flags of a process that joins with a token.
type joinFlags struct {
	cmdflag.Host
	token, file string
	settings    string
	given       renewal.Given

	certificateOnly bool
}

func (j *joinFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&j.token, "join", "",
		"join a fleet with this token, unless already joined; - reads standard input")
	c.Flags().Lookup("join").NoOptDefVal = fromVariable
	c.Flags().StringVar(&j.file, "join-file", "", "like --join, with the token in this file")
	c.Flags().StringVar(&j.settings, "settings", "", "with --join: a TOML `FILE` whose keys replace those of the written configuration")
	j.Add(c, "with --join: the directory for all files (default "+installation.StateDir+")")
	cmdflag.Given(c, &j.given.Globals, &j.given.Seeds)
	cmdflag.CertificateOnly(c, &j.certificateOnly)
	for _, name := range sourceFlags {
		c.Flags().String(name, "", "")
		flag := c.Flags().Lookup(name)
		flag.NoOptDefVal, flag.Hidden = join.Auto, true
	}
}

// sourceFlags are flags of 'firebreak join'. This command knows them only to say what to run instead.
var sourceFlags = []string{"files", "docker", "consul", "nomad"}

// refuseSources returns an error if a flag of a source was given.
func (j *joinFlags) refuseSources(c *cobra.Command) error {
	for _, name := range sourceFlags {
		if dir := cmp.Or(j.Dir, installation.StateDir); c.Flags().Changed(name) {
			return fmt.Errorf("the worker daemon runs as a separate process, so that the node gets no access to sources such as Docker. "+
				"Omit --%s. Once the node has joined, configure the daemon with '%s'. Then start it with '%s'. Both commands need access to the node's directory", name,
				fleet.Command("join", "--"+name, "--dir", dir),
				fleet.Command("run", "--role", "worker", "-c", filepath.Join(dir, "worker.toml")))
		}
	}
	return nil
}

func (j *joinFlags) isSet() bool { return j.token != "" || j.file != "" }

// checkArgs accepts arguments only as the token of --join, and the flags of only one way to run.
func (j *joinFlags) checkArgs(c *cobra.Command, args []string) error {
	if err := j.refuseSources(c); err != nil {
		return err
	}
	f := c.Flags()
	switch {
	case j.isSet() && f.Changed("config"):
		return errors.New("--join writes its own configuration file below --dir: omit --config, or use --settings")
	case j.isSet():
		return nil
	case j.Host != cmdflag.Host{}:
		return errors.New("--name, --address, --locality and --dir require --join")
	case f.Changed("global") || f.Changed("seed"):
		return errors.New("--global and --seed require --join")
	case f.Changed("settings"):
		return errors.New("--settings requires --join")
	case j.certificateOnly:
		return errors.New("--certificate-only requires --join")
	case len(args) == 0:
		cmdflag.Require(c, "role", "config")
	}
	return cobra.NoArgs(c, args)
}

// joined describes a process that runs with --join.
type joined struct {
	join.Config
	pending bool // it needs a new certificate, and no global node has answered yet
}

// enroll gives the process its files. role may be empty.
func (j *joinFlags) enroll(
	c *cobra.Command, args []string, role config.Role, probes *probePort, log *slog.Logger,
) (cfg joined, err error) {
	for i, arg := range os.Args { // the admin port shows them
		os.Args[i] = token.Hide(arg)
	}
	if j.token != "" && j.token != fromVariable {
		args = append([]string{j.token}, args...)
	}
	cfg.Config = join.Config{Name: j.Name, Locality: j.Locality, Given: j.given, CertificateOnly: j.certificateOnly}
	cfg.Note = func(text string) { log.Info("joining", "step", text) }
	if cfg.Layout, err = installation.Open(cmp.Or(j.Dir, installation.StateDir)); err != nil {
		return cfg, err
	}
	if cfg.Address, err = cfg.Layout.ResolveInterface(c.Context(), j.Address, cfg.Note); err != nil {
		return cfg, err
	}
	var unread error
	cfg.Token, unread = join.TokenSource{
		Args: args, File: j.file, Variable: os.Getenv(cmdflag.TokenVariable), In: c.InOrStdin(),
	}.Read()
	os.Unsetenv(cmdflag.TokenVariable) // or the commands that an edge runs would get it
	if cfg.Token.Role, err = chooseRole(cfg.Config, role, unread); err != nil {
		return cfg, err
	}
	if unread != nil {
		log.Warn("ignoring the join token, which cannot be read", "err", unread)
	}
	if err := cfg.prepare(j.settings, probes, log); err != nil {
		return cfg, err
	}
	err = cfg.enroll(c.Context(), log)
	return cfg, err
}

// enroll waits for a global node only briefly if the process can start without: one whose certificate
// has expired still serves its own host.
func (j *joined) enroll(ctx context.Context, log *slog.Logger) error {
	canStart := false
	if f, _ := j.Layout.Load(j.Token.Role); f != nil { // Enroll reports an invalid file
		source, err := identity.Load(f.Shared().TLS.Files())
		canStart = err == nil && clone.Role{File: f}.Check(ctx, j.Address) == nil
		if canStart && j.replacesPeer(source.ID()) {
			log.Info("ignoring the join token, which is for another name", "name", j.Token.Name)
			j.Token = token.Token{Role: j.Token.Role}
		}
	}
	if canStart {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rejoinWithin)
		defer cancel()
	}
	e, err := join.Enroll(ctx, j.Config)
	late := ctx.Err() != nil // perhaps another role has held the directory's lock
	if err == nil || !canStart || e.File == nil && !late {
		return err
	}
	j.pending = late || exit.Code(err) == exit.Unanswered
	log.Error("cannot join the fleet again; starting with the existing certificate", "err", err)
	return nil
}

// replacesPeer reports whether the token is only for another process of the same group. Pods share one
// Secret, so all of them get the token that replaces one.
func (j *joined) replacesPeer(own identity.ID) bool {
	t := j.Token
	return t.Name != "" && t.Name != own.Name && t.Fleet == own.Fleet && t.Region == own.Region
}

// run runs the role once. again reports whether it must start again: after a reseed, because a
// container may have no supervisor, or because it has joined again meanwhile.
func (j *joined) run(ctx context.Context, f config.File, o options) (again bool, _ error) {
	running, stop := context.WithCancel(ctx)
	var rejoin sync.WaitGroup
	if j.pending {
		rejoin.Go(func() {
			if j.enrollLater(running) {
				j.pending = false
				stop()
			}
		})
	}
	err := run(running, f, o)
	stop()
	rejoin.Wait()
	return ctx.Err() == nil && (err == nil || exit.Code(err) == exit.Restart), err
}

// enrollLater tries to join until that works, a global node refuses, or ctx ends. Each attempt locks the
// directory, so it pauses for the other roles there. In the first pause this role opens its ports.
func (j *joined) enrollLater(ctx context.Context) (done bool) {
	for backoff.Wait(ctx, rejoinWithin) == nil {
		attempt, cancel := context.WithTimeout(ctx, attemptWithin)
		_, err := join.Enroll(attempt, j.Config)
		late := attempt.Err() != nil
		cancel()
		if err == nil {
			return true
		} else if !late {
			j.Note(err.Error())
			return false
		}
	}
	return false
}

// forSupervisor gives the exit code Config to an error of joining that a restart does not fix.
// In a pod, it also says where a missing token belongs.
func forSupervisor(err error) error {
	if errors.Is(err, join.ErrNoToken) && os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		err = fmt.Errorf("%w. In Kubernetes, store it under the key 'token' of the pod's Secret, "+
			"which by default has the name of its StatefulSet or Deployment", err)
	}
	if code := exit.Code(err); code == exit.Usage || code == exit.Denied {
		return exit.With(exit.Config, err)
	}
	return err
}

// chooseRole returns the role of the token, or without one the role that has joined before.
func chooseRole(cfg join.Config, given config.Role, unread error) (config.Role, error) {
	if given == config.RoleWorker {
		return "", exit.Usagef("the worker daemon needs no token: omit --join, and give its configuration file with -c")
	}
	if role := cfg.Token.Role; role != "" && given != "" && role != given {
		return "", exit.Usagef("the token is for the role %s: omit --role, or use a token for the role %s; "+
			"'firebreak token create' creates one", role, given)
	} else if role != "" {
		return role, nil
	}
	joined := cfg.Layout.Roles()
	for _, role := range joined {
		if role == given || given == "" && len(joined) == 1 {
			return role, nil
		}
	}
	if given == "" && len(joined) > 1 {
		return "", exit.Usagef("%s is set up for several roles: choose one with --role", cfg.Layout.Config)
	}
	return "", cmp.Or(unread, join.ErrNoToken)
}

// logChecks logs whether the process becomes ready, and which port is blocked if it does not.
func logChecks(ctx context.Context, cfg join.Config, f config.File, log *slog.Logger) {
	limited, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	for _, w := range join.HomeWarnings(limited, f) {
		log.Warn("check the configuration of this edge", "warning", w)
	}
	warnings, err := join.Wait(limited, join.WaitConfig{
		Layout: cfg.Layout, Role: cfg.Token.Role, File: f,
		Note: func(text string) { log.Warn("this process is not ready yet", "why", text) },
	})
	if ctx.Err() != nil {
		return
	}
	for _, w := range warnings {
		log.Warn("could not confirm that this host's ports are open", "warning", w)
	}
	if errors.Is(err, join.ErrPeersGone) {
		log.Warn("this process is not ready yet", "why", err)
		return
	}
	if err != nil {
		log.Error("this process has joined the fleet, but is not ready: it keeps trying", "err", err)
		return
	}
	log.Info("joined and ready")
}
