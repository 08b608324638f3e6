// Package bootstrap makes the first host of a fleet: the authority, an operator, a global node, a
// router, and on request a region node. Each step looks at what is there, so Init may be repeated
// after it was killed at any point. With the fleet's old authority, it makes a first global node again.
// On a global host, it can also replace an authority that is lost or has expired.
package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// Config describes the first host.
type Config struct {
	Layout installation.Layout
	Fleet  string // empty means that of Authority, or of the host's files
	Region string // empty for no region node

	Name, Address, Locality string       // as in join.Config
	Sources                 join.Sources // need Region

	// NewAuthority makes the host trust only Authority, or else a new one, without the old one's signature.
	NewAuthority bool

	Authority string        // directory or key file of an existing authority; empty means that of the layout
	TTL       time.Duration // of the certificates that the issuer makes; required
	Program   string        // path of firebreak; without units it runs the global node while Init needs it
	Note      func(string)  // gets progress; required
}

// Result describes the first host.
type Result struct {
	Fleet        string        `json:"fleet"`
	Context      string        `json:"context"`
	ContextFile  string        `json:"context_file"`            // of the user who ran Init
	Operator     string        `json:"operator"`                // path of the operator's certificate
	AuthorityKey string        `json:"authority_key,omitempty"` // its path, while it is in the host's own directory
	Page         string        `json:"page,omitempty"`          // URL of the router's page
	Roles        []join.Result `json:"roles"`
	Rejoin       []Rejoin      `json:"rejoin,omitempty"` // only with NewAuthority

	MayHaveHosts bool `json:"-"` // the fleet may be older than its global node
}

func (cfg Config) validate() error {
	errs := []error{fleet.CheckFleet(cfg.Fleet)}
	if cfg.Region != "" {
		errs = append(errs, fleet.Region(cfg.Region).Check())
	} else if cfg.Sources.Any() {
		errs = append(errs, errors.New("sources (--files, --docker, --consul, --nomad) need a region node on this host: add --region"))
	}
	if cfg.Fleet == client.DevContext {
		errs = append(errs, errors.New("the context name dev is reserved for 'firebreak dev': choose another --fleet"))
	}
	if err := identity.CheckTTL(cfg.TTL); err != nil {
		errs = append(errs, fmt.Errorf("--ttl %v: %w", cfg.TTL, err))
	}
	return errors.Join(errs...)
}

// first is the first host while Init works on it.
type first struct {
	Config
	authority *identity.Authority // nil if its key has left the host
	issuer    *identity.Issuer    // nil until one is needed
	operator  identity.Files
	contexts  string // path of the file of contexts
	global    join.Enrolled
	moved     map[config.Role]join.Enrolled
	rejoin    []Rejoin
	survivor  bool // the host had a global node, but no operator
	rebuilds  bool // this run has replaced a lost issuing key
}

// Init makes the first host, and waits until its roles are ready or ctx ends. Without units, it
// leaves no process running, and the result has the commands that start them.
func Init(ctx context.Context, cfg Config) (Result, error) {
	given, err := cfg.loadGiven()
	if err != nil {
		return Result{}, exit.With(exit.Usage, err)
	}
	if cfg.Fleet = cfg.fleetName(given); cfg.Fleet == "" {
		return Result{}, exit.Usagef("--fleet is required: give the new fleet's name, or an existing fleet's ca-key.pem as --authority")
	}
	if err := cfg.validate(); err != nil {
		return Result{}, exit.With(exit.Usage, err)
	}
	if err := join.CheckOriginal(ctx, cfg.Layout, cfg.Address); err != nil {
		return Result{}, err
	}
	contexts, err := client.ContextsPath()
	if err != nil {
		return Result{}, exit.With(exit.Usage, err)
	}
	h := &first{Config: cfg, contexts: contexts, authority: given}
	worker := join.Config{Layout: cfg.Layout, Address: cfg.Address, Sources: cfg.Sources, Note: cfg.Note}
	if cfg.Sources.Any() {
		if err := join.CheckWorker(ctx, worker); err != nil {
			return Result{}, err
		}
	}
	if err := h.writeFiles(ctx); err != nil {
		return Result{}, err
	}
	if err := h.readdress(ctx); err != nil {
		return Result{}, err
	}
	if err := cfg.Layout.Start(ctx, config.RoleGlobal); err != nil {
		return Result{}, err
	}
	var roles []join.Config
	var enrolled []join.Enrolled
	enroll := func(ctx context.Context) (err error) {
		roles, enrolled, err = h.enrollOthers(ctx)
		return err
	}
	if cfg.Layout.Units || installation.InUse(h.global.File.Shared().Data) {
		err = enroll(ctx)
	} else {
		err = cfg.Layout.WithChild(ctx, cfg.Program, config.RoleGlobal, enroll)
	}
	if err != nil {
		return Result{}, err
	}
	result, err := h.startAll(ctx, roles, enrolled)
	if err != nil || !cfg.Sources.Any() {
		return result, err
	}
	r, err := join.StartWorker(ctx, worker)
	result.Roles = append(result.Roles, r)
	return result, err
}

// enrollOthers stores the issuing key in the running global node, and enrolls the other roles. The
// results begin with the global node.
func (h *first) enrollOthers(ctx context.Context) ([]join.Config, []join.Enrolled, error) {
	if err := h.storeIssuer(ctx); err != nil {
		return nil, nil, err
	}
	if h.NewAuthority {
		if err := h.askGlobal(ctx, h.takeOverMembers); err != nil {
			return nil, nil, err
		}
	}
	roles := []join.Config{h.joining(config.RoleGlobal), h.joining(config.RoleRouter)}
	if h.Region != "" {
		roles = append(roles, h.joining(config.RoleRegion))
	}
	enrolled := []join.Enrolled{h.global}
	for _, role := range roles[1:] {
		e, err := join.Enroll(ctx, role)
		if err != nil {
			return nil, nil, err
		}
		enrolled = append(enrolled, e.After(h.moved[role.Token.Role]))
	}
	return roles, enrolled, h.saveContext(renewal.AddressesOf(enrolled[1].File).GetGrpc())
}

// joining returns how a role joins. A new one has the name, address and locality of the global node.
func (h *first) joining(role config.Role) join.Config {
	cfg := join.Config{
		Layout: h.Layout, Token: token.Token{Fleet: h.Fleet, Role: role},
		Name: h.Name, Address: h.Address, Locality: h.Locality, Note: h.Note,
	}
	g := h.global.File
	if g == nil {
		return cfg
	}
	cfg.Alone = h.survivor
	if h.NewAuthority {
		cfg.NewAuthority = true
		cfg.Token.Pins = []string{identity.Fingerprint(h.authority.Certificate())}
	}
	cfg.Token.Globals = []string{renewal.AddressesOf(g).GetGrpc()}
	if role == config.RoleRegion {
		cfg.Token.Region = h.Region
	}
	if f, _ := h.Layout.Load(role); f == nil { // Enroll reports an invalid file
		cfg.Name, cfg.Locality = g.Shared().Node, g.Shared().Locality
		if !h.Layout.OriginOf(config.RoleGlobal).Detected {
			cfg.Address = installation.Advertised(g)
		}
	}
	described := cfg.Token
	cfg.NewToken = func(ctx context.Context) (token.Token, error) { return h.newToken(ctx, described) }
	return cfg
}

// startAll starts the units, and then waits for each: the check of one role may need another.
func (h *first) startAll(ctx context.Context, roles []join.Config, enrolled []join.Enrolled) (Result, error) {
	r := Result{
		Fleet: h.Fleet, Context: h.Fleet, ContextFile: h.contexts,
		Operator: h.operator.Cert, AuthorityKey: h.keyInUse(), Rejoin: h.rejoin,
	}
	r.MayHaveHosts = h.rebuilds || h.Authority != "" && !h.survivor
	if page := enrolled[1].File.(*config.Router).HTTP; page.Listen != "" && page.TLS {
		r.Page = "https://" + page.Listen
	} else if page.Listen != "" {
		r.Page = "http://" + page.Listen
	}
	for _, role := range roles[1:] {
		if err := h.Layout.Start(ctx, role.Token.Role); err != nil {
			return r, err
		}
	}
	for i, role := range roles {
		role.RouterStarts = h.Layout.Units
		one, err := join.Start(ctx, role, enrolled[i])
		if err != nil {
			return r, err
		}
		r.Roles = append(r.Roles, one)
	}
	return r, nil
}
