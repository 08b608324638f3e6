package bootstrap

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// loadGiven returns the authority in cfg.Authority, or nil if that is empty.
func (cfg Config) loadGiven() (*identity.Authority, error) {
	if cfg.Authority == "" {
		return nil, nil
	}
	return identity.LoadAuthority(cfg.Authority)
}

// fleetName returns the name of the fleet, or "" if nothing names it. given may be nil.
func (cfg Config) fleetName(given *identity.Authority) string {
	if given != nil {
		return cmp.Or(cfg.Fleet, given.Fleet())
	}
	for _, role := range cfg.Layout.Roles() {
		if f, _ := cfg.Layout.Load(role); f != nil { // a later step reports an invalid file
			return cmp.Or(cfg.Fleet, f.Shared().Fleet)
		}
	}
	return cfg.Fleet
}

// openAuthority finds the authority. It makes one only on request, or on a host that belongs to no fleet.
func (h *first) openAuthority() error {
	if h.authority == nil && exists(h.keyFile()) {
		if err := h.loadOwn(); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	if err := h.checkAuthority(); err != nil {
		return exit.With(exit.Usage, err)
	}
	if !h.NewAuthority {
		hasFleet := len(h.Layout.Roles()) > 0 || exists(filepath.Join(h.Layout.AuthorityDir(), identity.AuthorityCert))
		if h.authority == nil && hasFleet {
			return nil // its key has left the host
		}
		if err := h.checkContext(); err != nil {
			return err
		}
	}
	if h.authority != nil {
		return nil
	}
	return h.createAuthority()
}

// loadOwn loads the authority in the host's own directory, unless it was replaced or is about to be.
func (h *first) loadOwn() error {
	a, err := identity.LoadAuthority(h.keyFile())
	if err == nil && h.globalDistrusts(a) {
		return nil
	}
	if h.NewAuthority && (err != nil || identity.CheckAuthority(a.Certificate(), time.Now()) != nil) {
		return nil
	}
	if err != nil {
		return err
	}
	h.authority = a
	if h.NewAuthority {
		h.Note("keeping the CA in " + h.keyFile() + ", which is valid. To replace a valid CA, see 'firebreak authority --help'")
	}
	if err := a.Complete(h.keyFile()); err != nil {
		h.Note(fmt.Sprintf("warning: cannot add the CA's certificate to its key file, so save all of %s: %v", h.Layout.AuthorityDir(), err))
	}
	return nil
}

// checkAuthority returns an error if the fleet cannot work with the authority that Init has found.
func (h *first) checkAuthority() error {
	if h.authority == nil {
		if global := h.globalIdentity(); global != nil && !h.NewAuthority {
			return global.CheckAuthority()
		}
		return nil
	}
	path := cmp.Or(h.Authority, h.Layout.AuthorityDir())
	if h.authority.Fleet() != h.Fleet {
		return fmt.Errorf("the CA in %s belongs to fleet %s: use that name as --fleet", path, h.authority.Fleet())
	}
	if !h.NewAuthority && h.globalDistrusts(h.authority) {
		return fmt.Errorf("this host's global node does not trust the CA in %s: give the fleet's current CA. "+
			"If that has expired or its key is lost, add --new-authority; every host must then join again", path)
	}
	return identity.CheckAuthority(h.authority.Certificate(), time.Now())
}

// createAuthority makes an authority in the host's own directory. It deletes no earlier one.
func (h *first) createAuthority() (err error) {
	if h.authority, err = identity.NewAuthority(h.Fleet, time.Now()); err != nil {
		return err
	}
	dir := h.Layout.AuthorityDir()
	next, err := os.MkdirTemp(filepath.Dir(dir), ".authority-") // so that dir has both files or none
	if err != nil {
		return err
	}
	defer os.RemoveAll(next)
	if err := h.authority.Save(next); err != nil {
		return err
	}
	_ = os.Remove(dir) // if it is there and empty; otherwise Rename says what is wrong
	if h.NewAuthority && exists(dir) {
		aside := dir + ".old-" + time.Now().UTC().Format("20060102-150405.000")
		if err := os.Rename(dir, aside); err != nil {
			return err
		}
		h.Note("moved the old CA to " + aside)
	}
	return os.Rename(next, dir)
}

// globalIdentity returns the certificate of a global node that the host had before, or nil.
func (h *first) globalIdentity() *identity.Source {
	if h.global.Changed {
		return nil
	}
	source, _ := identity.Load(h.global.File.Shared().TLS.Files()) // writeFiles replaces one that is unusable
	return source
}

func (h *first) globalDistrusts(a *identity.Authority) bool {
	global := h.globalIdentity()
	return global != nil && !slices.ContainsFunc(global.Authorities(), a.Certificate().Equal)
}

// mustMoveGlobal reports whether the global node still has a certificate from the replaced authority.
func (h *first) mustMoveGlobal() bool {
	global := h.globalIdentity()
	return h.NewAuthority && global != nil && !h.authority.Certificate().Equal(global.Authority())
}

func (h *first) keyFile() string {
	return filepath.Join(h.Layout.AuthorityDir(), identity.AuthorityKey)
}

// keyInUse returns keyFile if it has the key of the fleet's authority, and else "".
func (h *first) keyInUse() string {
	own, err := identity.LoadAuthority(h.keyFile())
	if err != nil || h.authority == nil || !own.Certificate().Equal(h.authority.Certificate()) {
		return ""
	}
	return h.keyFile()
}

// needAuthority returns an error if the authority's key is not there to make something.
func (h *first) needAuthority(what string) error {
	if h.authority != nil {
		return nil
	}
	return exit.Usagef("this host belongs to a fleet, and creating %s needs that fleet's CA key, which is not in %s.\n"+
		"With your saved ca-key.pem as FILE, run: %s\n"+
		"If the key is lost, every host must join again, and keeps its data. To begin, run on one global host: %s",
		what, h.Layout.AuthorityDir(), fleet.Command(h.Layout.Words("init", "--authority", "FILE")...),
		fleet.Command(h.Layout.Words("init", "--new-authority")...))
}
