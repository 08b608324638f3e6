// Package useraccess gives people access to a fleet. Their private keys never leave their machines.
//
// A reader redeems a token: the issuer's token for a client, for one name with identity.ReaderSuffix. An
// operator sends a request to the holder of the CA, because the issuer may not certify operators. Both
// end with a context, whose files are in the directory access beside the file of contexts.
package useraccess

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Acceptance describes a token or a signed answer to install.
type Acceptance struct {
	Text    string
	Routers []string // host:port; required
	Context string   // empty means the fleet's name
	Replace bool     // also replace the context of another person or CA
}

// Accepted describes the saved context.
type Accepted struct {
	Context string
	Current bool // commands use it by default
	Source  *identity.Source
}

// Accept gets or installs a certificate, and saves a context with it. It is safe to repeat.
func Accept(ctx context.Context, a Acceptance) (Accepted, error) {
	if err := checkRouters(a.Routers); err != nil {
		return Accepted{}, err
	}
	switch {
	case strings.Contains(a.Text, token.Prefix):
		return a.redeem(ctx)
	case strings.Contains(a.Text, answerPrefix):
		return a.install()
	case strings.Contains(a.Text, requestPrefix):
		return Accepted{}, exit.Usagef("this is a request: the holder of the CA answers it with 'firebreak access sign'")
	}
	return Accepted{}, exit.Usagef("this is neither a token nor an answer: paste the line that 'firebreak access invite' or 'sign' printed")
}

func checkRouters(routers []string) error {
	if len(routers) == 0 {
		return exit.Usagef("no router is known: give --router HOST:PORT")
	}
	for _, address := range routers {
		if err := config.CheckDialable(address); err != nil {
			return exit.Usagef("--router %w", err)
		}
	}
	return nil
}

// save calls write for the files of an identity from one of some CAs, and saves them as the context.
// Without Replace, it only replaces a context that trusts these CAs, and is a reader's or the same person's.
func (a Acceptance) save(id identity.ID, pins []string, write func(name string) (identity.Files, error)) (Accepted, error) {
	all, err := client.ReadContexts()
	if err != nil {
		return Accepted{}, err
	}
	name := cmp.Or(a.Context, id.Fleet)
	if name == client.DevContext {
		return Accepted{}, exit.Usagef("the context %s is reserved: add --context NAME", name)
	}
	if old, exists := all.Contexts[name]; exists && !a.Replace {
		if !isRenewal(old, id, pins) {
			return Accepted{}, exit.Usagef("the context %s has another identity or CA: add --context NAME to keep it, or --replace", name)
		}
		a.Routers = network.Distinct(a.Routers, old.Router)
	}
	files, err := write(name)
	if err != nil {
		return Accepted{}, err
	}
	if err := all.Set(name, client.Settings{Router: a.Routers, Cert: files.Cert, Key: files.Key, CA: files.CA}); err != nil {
		return Accepted{}, err
	}
	all.Current = cmp.Or(all.Current, name)
	if err := all.Write(); err != nil {
		return Accepted{}, err
	}
	source, err := identity.Load(files)
	return Accepted{name, all.Current == name, source}, err
}

func isRenewal(old client.Settings, id identity.ID, pins []string) bool {
	source, err := identity.Load(identity.Files{Cert: old.Cert, Key: old.Key, CA: old.CA})
	if err != nil || source.ID() != id && !source.ID().IsReader() {
		return false
	}
	trusted := source.Facts("").GetAuthorities()
	return !slices.ContainsFunc(pins, func(pin string) bool { return !slices.Contains(trusted, pin) })
}

// directory returns the path of the directory for one key.
func directory(name string) (string, error) {
	contexts, err := client.ContextsPath()
	return filepath.Join(filepath.Dir(contexts), "access", url.PathEscape(name)), err
}

// routersOf returns the client's routers for a colleague. A loopback address leads elsewhere on another
// machine, so the address that its router advertises replaces it.
func routersOf(ctx context.Context, c *client.Client) (addresses []string) {
	routers, _ := c.Routers() // the caller reports an empty result
	for _, at := range routers {
		if httpd.CheckLoopback(at.Address) == nil {
			at.Address = cmp.Or(advertised(ctx, c, at), at.Address)
		}
		addresses = append(addresses, at.Address)
	}
	return network.Distinct(addresses)
}

// advertised returns the address of a router in its own roster, or "" if it does not answer.
func advertised(ctx context.Context, c *client.Client, at client.Endpoint) string {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	var f overview.Fleet
	_ = c.Ask(ctx, client.Router, at, client.View("fleet", &f))
	for _, n := range f.Nodes {
		if n.Role == client.Router && n.Name == f.Router.Name {
			return n.GRPC
		}
	}
	return ""
}

func acceptCommand(text string, routers []string) string {
	return fleet.Command("access", "accept", text, "--router", strings.Join(routers, ","))
}

func checkName(name string, limit int) error {
	if fleet.Worker(name).Check() != nil || len(name) > limit {
		return exit.Usagef("name %.80q: want up to %d lower-case letters, digits and inner hyphens, such as alice-smith", name, limit)
	}
	return nil
}
