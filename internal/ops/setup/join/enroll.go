package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Enrolled is a role that has its files.
type Enrolled struct {
	File    config.File
	Changed bool // it has a new certificate, address or home

	follows bool                        // the only change is an address that the process finds by itself
	undo    func(context.Context) error // restores its hand-made certificate; nil if it had none
}

// Enroll gives a role a configuration file and a certificate from the issuer, unless it has them.
// It asks until ctx ends. If it replaces the files of a running unit, it restarts the unit.
func Enroll(ctx context.Context, cfg Config) (Enrolled, error) {
	if err := cfg.checkGiven(); err != nil {
		return Enrolled{}, err
	}
	cfg = cfg.withGivenGlobals()
	unlock, err := cfg.Layout.Lock(ctx)
	if err != nil {
		return Enrolled{}, err
	}
	defer unlock()
	e, err := cfg.enroll(ctx)
	if err != nil {
		return e, err
	}
	if err := roleIn(cfg.Layout, cfg.Token.Role, e.File).RecordJoin(); err != nil {
		cfg.Note("warning: " + err.Error())
	}
	cfg.noteUngranted(e.File)
	return e, nil
}

// noteUngranted warns if a role advertises a DNS name that its certificate lacks.
func (cfg Config) noteUngranted(f config.File) {
	source, err := identity.Load(f.Shared().TLS.Files())
	if err != nil {
		return // the process reports that
	}
	if name := source.UngrantedName(renewal.AddressesOf(f).GetGrpc()); name != "" {
		cfg.Note("warning: " + identity.GrantAdvice(source.ID(), name))
	}
}

// checkCheckpoints refuses other checkpoints than those of a node that has joined. Its operator would
// otherwise rely on backups that nobody writes.
func (cfg Config) checkCheckpoints(f config.File) error {
	if r, ok := f.(*config.Region); ok && cfg.Checkpoints != "" && cfg.Checkpoints != r.Checkpoint.Dir {
		return exit.Usagef("--checkpoints applies only to the first join: leave it out, or set checkpoint.dir in %s and restart the node",
			cfg.Layout.ConfigFile(config.RoleRegion))
	}
	return nil
}

// checkCertificateOnly refuses that option for another role, and for an edge that serves a proxy. f is nil
// before the first join.
func (cfg Config) checkCertificateOnly(f config.File) error {
	edge, joined := f.(*config.Edge)
	switch {
	case !cfg.CertificateOnly:
	case cfg.Token.Role != config.RoleEdge:
		return exit.Usagef("--certificate-only needs a token for the role edge, not %s", cfg.Token.Role)
	case joined && !edge.CertificateOnly:
		return exit.Usagef("%s has an edge that serves a proxy: give the Go proxy another --dir and --name", cfg.Layout.Config)
	}
	return nil
}

func (cfg Config) enroll(ctx context.Context) (Enrolled, error) {
	f, err := cfg.Layout.Load(cfg.Token.Role)
	if err != nil {
		return Enrolled{}, err
	}
	if err := cfg.checkCertificateOnly(f); err != nil {
		return Enrolled{}, err
	}
	if f != nil {
		if refusal := roleIn(cfg.Layout, cfg.Token.Role, f).Check(ctx, cfg.Address); refusal != nil {
			return cfg.enrollCopy(ctx, f, refusal)
		}
		if err := cfg.checkCheckpoints(f); err != nil {
			return Enrolled{}, err
		}
		cfg.noteLifetime(f)
		return cfg.enrollAgain(ctx, f)
	}
	f, err = cfg.enrollFirst(ctx)
	return Enrolled{File: f, Changed: true}, err
}

// enrollFirst writes the configuration file last. Until then, a repetition begins anew.
func (cfg Config) enrollFirst(ctx context.Context) (config.File, error) {
	if len(cfg.Token.Globals) == 0 {
		return nil, ErrNoToken
	}
	plan, f, err := cfg.Plan(ctx)
	if err != nil {
		return nil, err
	}
	files := f.Shared().TLS.Files()
	answer, err := cfg.request(ctx, renewal.Request{Name: plan.Name, Home: homeOf(f), Addresses: renewal.AddressesOf(f), Files: files})
	if err != nil {
		return nil, err
	}
	told, err := renewal.ReadLearned(files) // the valid addresses of the answer
	if err != nil {
		return nil, err
	}
	plan.Generation = answer.GetGeneration()
	plan.Routers, plan.Seeds = told.Routers, told.Seeds
	if len(told.Globals) > 0 {
		plan.Globals = told.Globals
	}
	byHand, err := seedsByHand(ctx, f, answer)
	if err != nil {
		return nil, err
	}
	plan.Seeds = network.Distinct(byHand, plan.Seeds)
	// The first node of a region gets its own address as a seed. A node without seeds never waits for
	// peers. After the loss of its disk it would start empty, and its peers would drop its machines.
	if plan.Role == config.RoleRegion && len(plan.Seeds) == 0 {
		plan.Seeds = []string{renewal.AddressesOf(f).GetGossip()}
	}
	text, f, err := cfg.Layout.Draft(plan)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(cfg.seedHome(ctx, f), cfg.Given.Save(files)); err != nil {
		return nil, err
	}
	return f, cfg.Layout.Write(plan.Role, text)
}

// Plan checks all that can be checked before a token is used, and claims the data directory. It
// returns the values of the configuration file, with stand-ins for those of the issuer.
func (cfg Config) Plan(ctx context.Context) (p installation.Plan, f config.File, err error) {
	t := cfg.Token
	p = installation.Plan{
		Role: t.Role, Fleet: t.Fleet, Region: t.Region, Name: cmp.Or(t.Name, cfg.Name), Locality: cfg.Locality,
		Home: t.Home, Generation: "1-0000000000000001", Globals: t.Globals, Routers: t.Globals,
		Checkpoints: cfg.Checkpoints, CertificateOnly: cfg.CertificateOnly,
	}
	if cfg.Checkpoints != "" && t.Role != config.RoleRegion {
		return p, nil, exit.Usagef("the token is not for a region node: leave out --checkpoints")
	}
	if cfg.Name != "" && cfg.Name != p.Name {
		return p, nil, exit.Usagef("the token is only for the name %s: leave out --name", t.Name)
	}
	if p.Name == "" {
		if p.Name, err = installation.Name(); err != nil {
			return p, nil, err
		}
	}
	if err := t.Identity(p.Name).Check(); err != nil {
		return p, nil, exit.With(exit.Usage, err)
	}
	if p.Address, err = cfg.Layout.FindAddress(ctx, cfg.Address, t.Globals); err != nil {
		return p, nil, err
	}
	if t.Role != config.RoleEdge { // no host dials an edge
		for _, text := range cfg.Layout.Explain(p.Address) {
			cfg.Note(text)
		}
	}
	if _, f, err = cfg.Layout.Draft(p); err != nil {
		return p, nil, err
	}
	if err := cmp.Or(cfg.Layout.CheckWritable(t.Role, f.Shared().TLS.Files()), installation.CheckPorts(f)); err != nil {
		return p, nil, err
	}
	if t.ShortLived {
		if p.Name, err = shortLivedName(p.Name, f); err != nil {
			return p, nil, err
		}
		if _, f, err = cfg.Layout.Draft(p); err != nil {
			return p, nil, err
		}
	}
	movedTo, err := installation.ClaimData(f.Shared().Data, t.Identity(p.Name))
	if movedTo != "" {
		cfg.Note("this host left the fleet earlier; moved its old data to " + movedTo)
	}
	return p, f, err
}

// request gets a certificate with the token.
func (cfg Config) request(ctx context.Context, r renewal.Request) (_ *issuerv1.JoinResponse, err error) {
	if r.Token = cfg.Token; cfg.NewToken != nil {
		if r.Token, err = cfg.NewToken(ctx); err != nil {
			return nil, err
		}
	}
	r.Note = cfg.Note
	said := ""
	r.Waiting = func(why error) {
		if cfg.waited != nil {
			*cfg.waited = true
		}
		if text := "waiting: " + explainSilence(why, r.Token.Globals).Error(); text != said {
			said = text
			cfg.Note(text)
		}
	}
	answer, err := renewal.Join(ctx, r)
	if exit.Code(err) == exit.Unanswered {
		err = fmt.Errorf("%w\nIf the global nodes have other addresses than the token says, add --global HOST:PORT",
			explainSilence(err, r.Token.Globals))
	}
	return answer, err
}

// explainSilence says that no global node answers, unless one has told the host to try again.
func explainSilence(err error, globals []string) error {
	if _, answered := errors.AsType[*renewal.RefusedError](err); answered {
		return nameGlobalPort(err, globals)
	}
	return fmt.Errorf("no global node answers: %w", nameGlobalPort(err, globals))
}

// leaveCommand returns the command that takes the role out.
func (cfg Config) leaveCommand() string {
	return fleet.Command(cfg.Layout.Words("leave", "--role", string(cfg.Token.Role))...)
}
