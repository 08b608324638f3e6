package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
)

// Copies of a certificate's files lie beside it, with one of these in their names.
const (
	staged = ".joining"     // the new files, until the process has stopped
	backup = ".before-join" // the files of the host's own authority
)

// copyOf returns the paths of a copy of a certificate's files.
func copyOf(f identity.Files, kind string) identity.Files {
	base := strings.TrimSuffix(f.Cert, filepath.Ext(f.Cert)) + kind
	out := identity.Files{Cert: base + ".pem", Key: base + ".key", CA: base + "-ca.pem"}
	if f.Key == f.Cert {
		out.Key = out.Cert
	}
	return out
}

// replaceCertificate joins with the token for a role that has a configuration file. The process runs
// on until the new certificate is there. undo is nil unless the old one was of the host's own authority.
func (cfg Config) replaceCertificate(ctx context.Context, f config.File) (undo func(context.Context) error, _ error) {
	files, handMade := f.Shared().TLS.Files(), isHandMade(f)
	if err := cfg.Layout.CheckWritable(cfg.Token.Role, files); err != nil {
		return nil, err
	}
	next, old := copyOf(files, staged), copyOf(files, backup)
	defer removeAll(next.Cert, next.Key, next.CA, renewal.LearnedFile(next))
	if err := cfg.stage(ctx, f, next); err != nil {
		return nil, err
	}
	if err := cfg.checkSharedAuthorities(files.CA, next.CA); err != nil {
		return nil, err
	}
	if handMade {
		if err := copyFiles(files, old); err != nil {
			return nil, err
		}
		cfg.Note("the old certificate and its key are kept in " + old.Cert + " and " + old.Key)
		cfg.noteStandby(f)
		undo = func(ctx context.Context) error {
			ctx, cancel := regardless(ctx)
			defer cancel()
			err := cfg.whileStopped(ctx, func() error { return copyFiles(old, files) })
			return cmp.Or(err, errors.New("the process's old certificate was restored"))
		}
	}
	err := cfg.whileStopped(ctx, func() error {
		if err := copyFile(renewal.HostKeyFile(next), renewal.HostKeyFile(files)); err != nil {
			return err
		}
		return cmp.Or(copyFiles(next, files), os.Remove(renewal.HostKeyFile(next)))
	})
	if err != nil && undo != nil {
		err = errors.Join(err, undo(ctx))
	}
	return undo, err
}

// stage gets a certificate into next. These files begin as copies, so the new key file also has the old
// key. A host key that an earlier attempt has left there stays, because the issuer may know it.
func (cfg Config) stage(ctx context.Context, f config.File, next identity.Files) error {
	files := f.Shared().TLS.Files()
	if _, err := os.Stat(renewal.HostKeyFile(next)); err != nil {
		if err := copyFile(renewal.HostKeyFile(files), renewal.HostKeyFile(next)); err != nil {
			return err
		}
	}
	if err := copyFiles(files, next); err != nil {
		return err
	}
	r := renewal.Request{Name: f.Shared().Node, Home: homeOf(f), Addresses: renewal.AddressesOf(f), Files: next}
	if chain, err := identity.ReadCerts(files.Cert); err == nil {
		id, _ := identity.FromCertificate(chain[0]) // an invalid one has no role
		r.GatewayRole = id.Role == identity.Gateway
		r.Home = cmp.Or(r.Home, identity.HomeOf(chain[0]).Region)
	}
	answer, err := cfg.request(ctx, r)
	if err != nil {
		return err
	}
	return cfg.checkGeneration(f, answer.GetGeneration())
}

// checkSharedAuthorities returns an error if another role of this host uses the file ca, and would not
// start with the authorities in next.
func (cfg Config) checkSharedAuthorities(ca, next string) error {
	authorities, err := identity.ReadCerts(next)
	if err != nil {
		return err
	}
	for _, role := range cfg.Layout.Roles() {
		f, _ := cfg.Layout.Load(role) // a role with an invalid file does not start anyway
		if role == cfg.Token.Role || f == nil || f.Shared().TLS.CA != ca {
			continue
		}
		chain, err := identity.ReadCerts(f.Shared().TLS.Cert)
		if err == nil && (signed.Trust{Authorities: authorities}).Certifies(chain) != nil {
			return exit.Usagef("the %s process also uses %s, "+
				"but the fleet does not trust the CA of that process's certificate. "+
				"Make a copy of that CA file. In %s, set tls.ca to the path of the copy. Then join again", role, ca, cfg.Layout.ConfigFile(role))
		}
	}
	return nil
}

// whileStopped runs change while the unit of the role is stopped. Then it starts the unit.
func (cfg Config) whileStopped(ctx context.Context, change func() error) error {
	role := cfg.Token.Role
	if !cfg.Layout.Units {
		return change()
	}
	ctx, cancel := regardless(ctx)
	defer cancel()
	if err := installation.Systemctl(ctx, role, "stop"); err != nil {
		return err
	}
	return errors.Join(change(), installation.Systemctl(ctx, role, "start", "--no-block"))
}

// copyFiles copies those files of a certificate that exist, the certificate last.
func copyFiles(from, to identity.Files) error {
	for _, pair := range [][2]string{
		{renewal.LearnedFile(from), renewal.LearnedFile(to)}, {from.CA, to.CA}, {from.Key, to.Key}, {from.Cert, to.Cert},
	} {
		if err := copyFile(pair[0], pair[1]); err != nil {
			return err
		}
	}
	return nil
}

// copyFile replaces a file by a copy of another, if that exists.
func copyFile(from, to string) error {
	data, err := identity.ReadRegular(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil {
		err = identity.ReplaceFile(to, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("copy the certificate files: %w", err)
	}
	return nil
}

// removeAll removes files, as far as it can.
func removeAll(paths ...string) {
	for _, path := range paths {
		_ = os.Remove(path) // the next attempt replaces what is left
	}
}
