package authority

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// readAuthority returns the certificate of the authority in a directory from 'tls init', or in a file.
func readAuthority(path string) (*x509.Certificate, error) {
	if a, err := identity.LoadAuthority(path); err == nil {
		return a.Certificate(), nil
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, identity.AuthorityCert)
	}
	certs, err := identity.ReadCerts(path)
	switch {
	case err != nil:
	case len(certs) > 1 && !isOwnFile(path):
		err = fmt.Errorf("%s has %d certificates: give the directory of one CA, or a file with only its certificate",
			path, len(certs))
	case !certs[0].IsCA:
		err = fmt.Errorf("%s is not a CA certificate: 'firebreak tls init' creates one", path)
	default:
		return certs[0], nil
	}
	return nil, exit.With(exit.Usage, err)
}

// isOwnFile reports whether a file is the ca.pem beside an authority's key. Its first certificate is
// that authority's.
func isOwnFile(path string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(path), identity.AuthorityKey))
	return err == nil && filepath.Base(path) == identity.AuthorityCert
}

// trust adds an authority to the caller's CA file.
func (c change) trust(a *x509.Certificate) error {
	return c.editCA(func(all []*x509.Certificate) []*x509.Certificate {
		if slices.ContainsFunc(all, a.Equal) {
			return all
		}
		return append(all, a)
	})
}

// distrust removes the authority with a fingerprint from the caller's CA file.
func (c change) distrust(fingerprint string) error {
	return c.editCA(func(all []*x509.Certificate) []*x509.Certificate {
		isOld := func(a *x509.Certificate) bool { return identity.Fingerprint(a) == fingerprint }
		if path := c.caller.Files().CA; isOld(all[0]) && isOwnFile(path) {
			c.Note("your CA file %s is the old CA's own ca.pem, so this command did not change it. You still trust the old CA: use the new CA's ca.pem as your CA file", path)
			return all
		}
		return slices.DeleteFunc(all, isOld)
	})
}

// editCA writes the caller's CA file if an edit changes the number of its certificates.
func (c change) editCA(edit func([]*x509.Certificate) []*x509.Certificate) error {
	path := c.caller.Files().CA
	before, err := identity.ReadCerts(path)
	if err != nil {
		return err
	}
	after := edit(slices.Clone(before))
	if len(after) == len(before) {
		return nil
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if err := identity.ReplaceFile(path, identity.EncodeCerts(after...), 0o644); err != nil {
		return fmt.Errorf("update your CA file: %w: run this command as a user who can write it", err)
	}
	c.Note("updated your CA file %s", path)
	return nil
}
