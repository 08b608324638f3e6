package bootstrap

import (
	"context"
	"crypto/x509"
	"os"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// writeFiles makes what is missing of the authority, the operator and the global node's files.
func (h *first) writeFiles(ctx context.Context) error {
	unlock, err := h.Layout.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	f, text, err := h.globalFile(ctx)
	if err != nil {
		return err
	}
	h.global = join.Enrolled{File: f, Changed: text != nil}
	if err := h.openAuthority(); err != nil {
		return err
	}
	if err := h.openOperator(); err != nil {
		return err
	}
	// The global node replaces an expired certificate by itself.
	if _, err := identity.Load(f.Shared().TLS.Files()); text != nil || err != nil || h.mustMoveGlobal() {
		if err := h.certifyGlobal(f); err != nil {
			return err
		}
	}
	if text == nil {
		return nil
	}
	return h.Layout.Write(config.RoleGlobal, text)
}

// globalFile returns the configuration of the global node, and its text if the file is not there yet.
func (h *first) globalFile(ctx context.Context) (f config.File, text []byte, err error) {
	cfg, path := h.joining(config.RoleGlobal), h.Layout.ConfigFile(config.RoleGlobal)
	if f, err = h.Layout.Load(config.RoleGlobal); err != nil {
		return nil, nil, err
	}
	if f == nil {
		var plan installation.Plan
		if plan, _, err = cfg.Plan(ctx); err == nil {
			text, f, err = h.Layout.Draft(plan)
		}
		return f, text, err
	}
	if source, err := identity.Load(f.Shared().TLS.Files()); err == nil && !renewal.HasJoined(source) {
		return nil, nil, exit.Usagef("%s belongs to a fleet that was set up by hand, but 'firebreak init' creates a new fleet: "+
			"to keep the existing fleet and let it issue certificates, run 'firebreak authority use'", path)
	}
	c := f.Shared()
	for _, v := range [][3]string{
		{"fleet", h.Fleet, c.Fleet}, {"name", h.Name, c.Node}, {"locality", h.Locality, c.Locality},
	} {
		if v[1] != "" && v[1] != v[2] {
			return nil, nil, exit.Usagef("--%s is %s, but %s says %q: repeat 'firebreak init' with the file's value, or change the file",
				v[0], v[1], path, v[2])
		}
	}
	return f, nil, nil
}

// openIssuer makes an issuing key, which only the global node stores. If the first Init is killed before
// that, the next one makes another key, and the global node renews its certificate.
func (h *first) openIssuer() (err error) {
	if err := h.needAuthority("an issuing key"); err != nil || h.issuer != nil {
		return err
	}
	if h.issuer, err = h.authority.NewIssuer(time.Now()); err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}

// certifyGlobal makes the certificate that the global node would get from itself.
func (h *first) certifyGlobal(f config.File) error {
	if err := h.openIssuer(); err != nil {
		return err
	}
	files := f.Shared().TLS.Files()
	hostKey, err := renewal.OpenHostKey(files)
	if err != nil {
		return err
	}
	key, err := identity.NewKey()
	if err != nil {
		return err
	}
	chain, err := h.issuer.Issue(identity.Order{
		ID:   identity.ID{Fleet: h.Fleet, Role: identity.Global, Name: f.Shared().Node},
		Host: identity.HostOf(hostKey.PublicKey()), Key: key.PublicKey(), Hosts: []string{installation.Advertised(f)}, TTL: h.TTL,
	}, time.Now())
	if err != nil {
		return err
	}
	return renewal.Install(files, key, &issuerv1.JoinResponse{
		Certificate: identity.EncodeCerts(chain...), Authorities: identity.EncodeCerts(h.authorities()...),
	})
}

// authorities returns the authority, and those that the roles of this host trust beside it.
func (h *first) authorities() []*x509.Certificate {
	own := h.authority.Certificate()
	if h.NewAuthority {
		return []*x509.Certificate{own}
	}
	for _, role := range h.Layout.Roles() {
		if f, _ := h.Layout.Load(role); f != nil {
			if trusted, _ := identity.ReadCerts(f.Shared().TLS.CA); slices.ContainsFunc(trusted, own.Equal) {
				return trusted
			}
		}
	}
	return []*x509.Certificate{own}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
