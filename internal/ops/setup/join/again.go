package join

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// enrollAgain is Enroll for a role that has a configuration file.
func (cfg Config) enrollAgain(ctx context.Context, f config.File) (e Enrolled, err error) {
	if err := cfg.checkSame(f); err != nil {
		return e, err
	}
	if e, err = cfg.readdress(ctx); err != nil {
		return Enrolled{}, err
	}
	f = e.File
	why := cfg.whyNewCertificate(ctx, f)
	if why == "" {
		if err := cfg.checkSameAuthority(ctx, f); err != nil {
			return e, err
		}
	}
	if err := cfg.Given.Save(f.Shared().TLS.Files()); err != nil {
		return e, err
	}
	if why != "" {
		if len(cfg.Token.Globals) == 0 {
			return e, fmt.Errorf("%s; %w", why, ErrNoToken)
		}
		cfg.Note(why + ": joining with the token")
		if e.undo, err = cfg.replaceCertificate(ctx, f); err != nil {
			return e, err
		}
		e.Changed = true
		e.follows = false
	}
	if err := cfg.addHome(ctx, &e); err != nil { // only now does the certificate allow it
		return e, err
	}
	return e, installation.SetLeft(f.Shared().Data, false) // a leave that has failed is called off
}

// checkSame returns an error if the token or the flags contradict the configuration file.
func (cfg Config) checkSame(f config.File) error {
	t, c, path := cfg.Token, f.Shared(), cfg.Layout.ConfigFile(cfg.Token.Role)
	remedy := "To move the host, first run: " + cfg.leaveCommand()
	if isHandMade(f) {
		remedy = "To move the host, first stop the process. Then move that file and " + c.Data + " out of the way"
	}
	for _, v := range []struct{ what, want, has, otherwise string }{
		{"the token is for fleet", t.Fleet, c.Fleet, "use a token of that fleet"},
		{"the token is for region", t.Region, regionOf(f), "use a token of that region"},
		{"the token is for the name", t.Name, c.Node, "use another token"},
		{"--name is", withSuffixOf(c.Node, cfg.Name), c.Node, "leave out --name"},
	} {
		if v.want != "" && v.want != v.has {
			return exit.Usagef("%s %s, but %s says %s: %s. %s", v.what, v.want, path, v.has, v.otherwise, remedy)
		}
	}
	if cfg.Locality != "" && cfg.Locality != c.Locality {
		return exit.Usagef("--locality is %s, but %s says %q: leave out the flag, "+
			"or change the file and restart the process", cfg.Locality, path, c.Locality)
	}
	return cfg.checkSameHome(f)
}

// whyNewCertificate returns why a role must join with the token, or "". If no global node answers,
// a valid certificate stays.
func (cfg Config) whyNewCertificate(ctx context.Context, f config.File) string {
	source, err := identity.Load(f.Shared().TLS.Files())
	home := cmp.Or(cfg.Token.Home, homeOf(f))
	switch {
	case err != nil || config.Match(source.ID(), f) != nil:
		return "this host has no usable certificate in " + f.Shared().TLS.Cert
	case !renewal.HasJoined(source):
		return "this host's certificate was not issued by a global node"
	case source.Home().Check(home) != nil:
		return "this host's certificate is not for the home " + home
	case cfg.Token.ReadsTables && !source.ReadsTables():
		return "this host's certificate may not read users' tables"
	case cfg.NewAuthority && !slices.Contains(cfg.Token.Pins, source.Facts("").GetAuthority()):
		return "this host's certificate is from another CA than the token"
	case source.CheckAuthority() != nil:
		return "the CA of this host's certificate has expired (" + identity.AuthorityRunbook + ")"
	case time.Now().After(source.NotAfter()):
		return "this host's certificate expired at " + source.NotAfter().UTC().Format(time.RFC3339)
	}
	known := knownTo(f)
	if known.isRevoked(source.Holder()) {
		return "this host was revoked"
	}
	switch err := askIssuer(ctx, f, network.Distinct(known.globals, cfg.Given.Globals, []string{ownGlobal(f)})); {
	case err == nil:
		return ""
	case isDenied(err):
		return "the global nodes refuse this host's certificate"
	}
	cfg.rememberGlobals(f, network.Without(cfg.Token.Globals, known.globals...))
	if err := askIssuer(ctx, f, network.Without(cfg.Token.Globals, known.globals...)); err == nil || isDenied(err) {
		return "the global nodes that this host knows do not answer, but a global node named in the token does"
	}
	return ""
}

// checkSameAuthority returns an error if a role would keep its certificate although the token is of
// another fleet with the same name. A boot script's token from before a replacement of the CA also
// names an unknown CA, but its global nodes are the role's own.
func (cfg Config) checkSameAuthority(ctx context.Context, f config.File) error {
	t := cfg.Token
	trusted, err := identity.ReadCerts(f.Shared().TLS.CA)
	isPinned := func(ca *x509.Certificate) bool { return slices.Contains(t.Pins, identity.Fingerprint(ca)) }
	if err != nil || len(t.Pins) == 0 || slices.ContainsFunc(trusted, isPinned) {
		return err
	}
	errs := handshakes(ctx, f.Shared().TLS.Files(), t.Globals)
	own := append(knownTo(f).globals, renewal.AddressesOf(f).GetGrpc())
	namesOwn := slices.ContainsFunc(t.Globals, func(address string) bool { return slices.Contains(own, address) })
	if !slices.ContainsFunc(errs, isDenied) && (namesOwn || slices.Contains(errs, nil)) {
		cfg.Note("ignoring the token, because this host does not trust its CA")
		return nil
	}
	return exit.Usagef("the token is from another CA than this host's certificate, though both fleets are named %s, so the host has not joined. "+
		"To stay, leave out the token. If the token's CA replaces a lost one, add --new-authority: the host keeps its name and data. "+
		"To move to a different fleet, first run: %s", t.Fleet, cfg.leaveCommand())
}

// askIssuer returns nil if one of the global nodes accepts the certificate of a process. Otherwise
// the error has the code exit.Denied if one refuses it.
func askIssuer(ctx context.Context, f config.File, globals []string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, errs := askAll(ctx, f.Shared().TLS.Files(), globals, func(ctx context.Context, conn *client.Conn) (any, error) {
		stream, err := issuerv1.NewIssuerServiceClient(conn).Follow(ctx,
			&issuerv1.FollowRequest{Probe: true, Addresses: renewal.AddressesOf(f)})
		if err == nil {
			_, err = stream.Recv()
		}
		if err == nil {
			cancel() // the others need not answer
		}
		return nil, err
	})
	if slices.Contains(errs, nil) {
		return nil
	}
	if i := slices.IndexFunc(errs, isDenied); i >= 0 {
		return errs[i]
	}
	return cmp.Or(errors.Join(errs...), errors.New("no global node is known"))
}

// ownGlobal returns where a global node reaches itself, and "" for other roles.
func ownGlobal(f config.File) string {
	if _, ok := f.(*config.Global); ok {
		return installation.OwnGRPC(f)
	}
	return ""
}

// isHandMade reports whether a role has a certificate that the issuer did not make.
func isHandMade(f config.File) bool {
	source, err := identity.Load(f.Shared().TLS.Files())
	return err == nil && !renewal.HasJoined(source)
}
