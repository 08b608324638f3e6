package identity

import (
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// File names of an Authority in its directory. The key file also has the certificate, so it is all
// that an operator must save. A key file that has only the key is read too.
const (
	AuthorityCert = "ca.pem"
	AuthorityKey  = "ca-key.pem"
)

// Save writes the authority into dir and creates dir if necessary. Only the
// owner can read the files. Save refuses to overwrite an authority.
func (a *Authority) Save(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	for _, name := range []string{AuthorityCert, AuthorityKey} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("save CA: %s already exists", filepath.Join(dir, name))
		}
	}
	key, err := encodeKey(a.key)
	if err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	if err := renameio.WriteFile(filepath.Join(dir, AuthorityKey), append(key, a.CertPEM()...), 0o600); err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	if err := renameio.WriteFile(filepath.Join(dir, AuthorityCert), a.CertPEM(), 0o600); err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	return nil
}

// LoadAuthority reads the directory that Save wrote, or its key file under any name. The authority
// may have expired.
func LoadAuthority(path string) (*Authority, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, AuthorityKey)
	}
	text, err := readText(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("load CA: %w: give the path of your saved %s. If the fleet has no CA yet, "+
			"create one with 'firebreak tls init'. If its key is lost, see %s", err, AuthorityKey, AuthorityRunbook)
	} else if err != nil {
		return nil, fmt.Errorf("load CA: %w", err)
	}
	beside, besideErr := ReadCerts(filepath.Join(filepath.Dir(path), AuthorityCert))
	a, err := parseAuthority(path, text, beside)
	if err == nil {
		return a, nil
	}
	if !errors.Is(besideErr, fs.ErrNotExist) {
		err = errors.Join(err, besideErr)
	}
	return nil, fmt.Errorf("load CA: %w", err)
}

// parseAuthority pairs the key in a text with its certificate. One in beside comes first, because
// an operator may have extended the CA there.
func parseAuthority(path, text string, beside []*x509.Certificate) (*Authority, error) {
	keys, err := parseKeys(path, text)
	if err != nil {
		return nil, err
	}
	var own []*x509.Certificate
	if strings.Contains(text, begin+"CERTIFICATE") {
		if own, err = ParseCerts(path, text); err != nil {
			return nil, err
		}
	}
	certs := slices.Concat(beside, own)
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return belongsTo(keys[0], c) })
	key, ok := keys[0].(*ecdsa.PrivateKey)
	switch {
	case !ok:
		return nil, fmt.Errorf("the key in %s is not an ECDSA key: give a CA from 'firebreak init' or 'firebreak tls init'", path)
	case i < 0:
		return nil, fmt.Errorf("no certificate in %s, or in %s beside it, belongs to the key. Every host of the fleet has the CA's "+
			"certificate. Append it from one of them: ssh root@HOST 'find /etc/firebreak/tls -name \"*ca.pem\" | xargs cat' >> %s", path, AuthorityCert, fleet.ShellWord(path))
	case !certs[i].IsCA:
		return nil, fmt.Errorf("the certificate of %s is not a CA certificate: give the fleet's %s", path, AuthorityKey)
	case len(certs[i].Subject.Organization) != 1:
		return nil, fmt.Errorf("the certificate of %s does not name its fleet", path)
	}
	return &Authority{fleet: certs[i].Subject.Organization[0], cert: certs[i], key: key}, nil
}

// IsCompleteIn reports whether the authority's key file at path also has its certificate.
func (a *Authority) IsCompleteIn(path string) bool {
	certs, _ := ReadCerts(path) // a bare key has none
	return slices.ContainsFunc(certs, a.cert.Equal)
}

// Complete adds the certificate to the authority's key file at path, unless it is there.
func (a *Authority) Complete(path string) error {
	if a.IsCompleteIn(path) {
		return nil
	}
	path, err := filepath.EvalSymlinks(path) // the key must stay on the disk that has it
	if err != nil {
		return err
	}
	key, err := encodeKey(a.key)
	if err != nil {
		return err
	}
	return ReplaceFile(path, append(key, a.CertPEM()...), 0o600)
}
