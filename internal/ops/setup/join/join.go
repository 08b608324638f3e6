// Package join puts the roles of this host into a fleet, and takes them out again.
//
// Enroll gets a certificate with a token and writes the configuration file. Wait waits until the
// running process is ready, and names a blocked port. Join does both, and starts the unit between
// them. StartWorker turns on the worker daemon beside a region node. Leave undoes it all. Each may be
// repeated after it has failed or was killed, and changes nothing if its work is done.
package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/proxywiring"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// Config describes a role that joins.
type Config struct {
	Layout installation.Layout

	// Token says which role joins. A host that has joined needs only Token.Role.
	Token token.Token
	// NewToken, if it is set, makes the token when a secret is needed. Token then only describes it.
	NewToken func(context.Context) (token.Token, error)

	Name     string // empty means that of the token, the configuration file or the host
	Address  string // empty means that of the configuration file, or the detected one
	Locality string
	Given    renewal.Given // further addresses of global nodes and seeds

	// Checkpoints is checkpoint.dir of a region node that joins for the first time. Empty means its own disk.
	Checkpoints string

	// CertificateOnly makes a new edge serve nothing. It only renews the certificate for a Go proxy.
	CertificateOnly bool

	// NewAuthority lets a role move to the token's CA while the global nodes of its old CA still accept it.
	NewAuthority bool
	// Alone says that the other hosts may be lost, so Start does not wait for them. NewAuthority implies it.
	Alone bool
	// RouterStarts says that a router has only just been started, so Start waits for its answer.
	RouterStarts bool

	Sources Sources             // for JoinAll and StartWorker
	Proxy   proxywiring.Options // for JoinAll

	Note func(text string) // gets progress and warnings; required

	waited    *bool                    // set if the global nodes did not admit the host at once; may be nil
	moved     map[config.Role]Enrolled // by JoinAll, before it joins each role
	nodeWaits bool                     // the region node runs but waits for peers, so the worker daemon may have to wait too
}

// Result describes a role that has joined.
type Result struct {
	Role     config.Role `json:"role"`
	Fleet    string      `json:"fleet"`
	Region   string      `json:"region,omitempty"`
	Home     string      `json:"home,omitempty"` // of an edge
	Name     string      `json:"name"`
	Address  string      `json:"address,omitempty"` // host:port of its gRPC
	Config   string      `json:"config"`
	Changed  bool        `json:"changed"`       // it has a new certificate, address or home
	Ready    bool        `json:"ready"`         // it runs and has passed the checks
	Run      string      `json:"run,omitempty"` // the command that starts it, if somebody must start or restart it
	Warnings []string    `json:"warnings"`

	Sources []SourceResult `json:"sources,omitempty"` // of the worker daemon
	Proxy   *ProxyResult   `json:"proxy,omitempty"`   // of an edge that was wired to it
}

// Join enrolls a role, starts its unit, and waits until it is ready or ctx ends. Without units it
// waits only for a process that runs already. If a process with a certificate of its own authority
// does not become ready, it gets that certificate back.
func Join(ctx context.Context, cfg Config) (Result, error) {
	e, err := Enroll(ctx, cfg)
	if err != nil {
		return Result{}, err
	}
	result, err := Start(ctx, cfg, e.After(cfg.moved[cfg.Token.Role]))
	if err != nil && e.undo != nil {
		err = errors.Join(err, e.undo(ctx))
	}
	return result, err
}

// Start starts the unit of an enrolled role, and waits as Join does.
func Start(ctx context.Context, cfg Config, e Enrolled) (Result, error) {
	l, role, c := cfg.Layout, cfg.Token.Role, e.File.Shared()
	r := Result{
		Role: role, Fleet: c.Fleet, Region: regionOf(e.File), Home: homeInForce(e.File), Name: c.Node,
		Address: renewal.AddressesOf(e.File).GetGrpc(),
		Config:  l.ConfigFile(role), Changed: e.Changed, Warnings: []string{},
	}
	if err := l.Start(ctx, role); err != nil {
		return r, err
	}
	r.Warnings = append(r.Warnings, HomeWarnings(ctx, e.File)...)
	runs := installation.InUse(c.Data)
	if !l.Units && (!runs || e.Changed && !e.follows) {
		if r.Run = l.RunCommand(role); runs {
			r.Warnings = append(r.Warnings, "the process still runs with its old configuration: stop it first")
		}
		return r, nil
	}
	if cfg.Alone || cfg.NewAuthority {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the %s process has not waited for other hosts. To check it once they are back, run: %s",
			role, fleet.Command(l.Words("join")...)))
		return r, waitAlone(ctx, WaitConfig{Layout: l, Role: role, File: e.File, Note: cfg.Note})
	}
	warnings, err := Wait(ctx, WaitConfig{Layout: l, Role: role, File: e.File, Note: cfg.Note, RouterStarts: cfg.RouterStarts})
	r.Ready, r.Warnings = err == nil, append(r.Warnings, warnings...)
	if errors.Is(err, ErrPeersGone) {
		r.Warnings = append(r.Warnings, err.Error())
		return r, nil
	}
	if err != nil && e.undo == nil {
		err = fmt.Errorf("%s has its certificate, but its process is not ready: %w\n"+
			"It keeps trying. To check again, run: %s", c.Node, err, fleet.Command(l.Words("join")...))
	}
	return r, err
}

// JoinAll is Join for the role of the token. Without one, it is for each role that has joined.
// With Sources, it then turns on the worker daemon; that needs no token on a host with a region node.
// With Proxy, it joins only the edge, and wires up that proxy.
func JoinAll(ctx context.Context, cfg Config) (results []Result, _ error) {
	if cfg.NewAuthority && cfg.Token.Role == "" {
		return nil, ErrNoToken
	}
	if cfg.Proxy.Any() {
		r, err := cfg.joinWithProxy(ctx)
		if err != nil {
			return nil, err
		}
		return []Result{r}, nil
	}
	if cfg.Token.Role == "" && !cfg.Sources.Any() { // one role that is a copy must not leave the others half changed
		if err := CheckOriginal(ctx, cfg.Layout, cfg.Address); err != nil {
			return nil, err
		}
	}
	roles, err := cfg.roles(ctx)
	if err != nil {
		return nil, err
	}
	if err := cfg.checkGiven(); err != nil {
		return nil, err
	}
	if cfg.Token.Role == "" && !cfg.Sources.Any() {
		if cfg.moved, err = Readdress(ctx, cfg); err != nil {
			return nil, err
		}
	}
	for _, role := range roles {
		start := Join
		if role == config.RoleWorker {
			start = StartWorker
		}
		r, err := start(ctx, cfg.forRole(role, roles))
		if err != nil {
			return results, err
		}
		if r.Role == config.RoleRegion {
			cfg.nodeWaits = !r.Ready && r.Run == ""
		}
		results = append(results, r)
	}
	for _, warning := range cfg.Layout.KeyWarnings() {
		cfg.Note("warning: " + warning)
	}
	return results, nil
}

// roles returns the roles of JoinAll. It refuses bad sources before a token is used.
func (cfg Config) roles(ctx context.Context) ([]config.Role, error) {
	switch role := cfg.Token.Role; {
	case cfg.Sources.Any() && role == "" && len(cfg.Given.Globals)+len(cfg.Given.Seeds) > 0:
		return []config.Role{config.RoleRegion, config.RoleWorker}, nil
	case cfg.Sources.Any() && role == "":
		return []config.Role{config.RoleWorker}, nil
	case cfg.Sources.Any() && role == config.RoleRegion:
		return []config.Role{role, config.RoleWorker}, CheckWorker(ctx, cfg.withGivenGlobals())
	case cfg.Sources.Any():
		return nil, exit.Usagef("the token is for the role %s, but machine sources need a region node: "+
			"leave out --files, --docker, --consul and --nomad, or use a region's token", role)
	case role != "":
		return []config.Role{role}, nil
	}
	roles := Joined(cfg.Layout)
	if hasWorker(cfg.Layout) {
		roles = append(roles, config.RoleWorker)
	}
	if len(roles) == 0 {
		return nil, ErrNoToken
	}
	return roles, nil
}

// ErrNoToken says that a host needs a token and has none.
var ErrNoToken = exit.Usagef(
	"a token is needed: give it as an argument, in a file or in $FIREBREAK_TOKEN; 'firebreak token create' creates one")

// Joined returns the roles of a host that have a configuration file, except those whose certificate
// is of another authority than the issuer.
func Joined(l installation.Layout) (out []config.Role) {
	for _, role := range l.Roles() {
		if f, _ := l.Load(role); f == nil || !isHandMade(f) {
			out = append(out, role)
		}
	}
	return out
}

func regionOf(f config.File) string {
	if r, ok := f.(*config.Region); ok {
		return r.Region
	}
	return ""
}

// restartWithin limits a step that must happen even if the command's time is over.
const restartWithin = time.Minute

func regardless(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), restartWithin)
}
