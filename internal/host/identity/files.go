package identity

import (
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Files names the PEM files of one identity. Cert may hold intermediate certificates after the leaf.
// Key may hold several keys; the certificate's is used. CA may hold several authorities, so that one
// can replace another without an interruption.
type Files struct {
	Cert, Key, CA string
}

// fileTexts holds the contents of the three files as read together.
type fileTexts struct {
	cert, key, ca string
}

// credentials is the parsed form of the files. Immutable.
type credentials struct {
	from          fileTexts
	id            ID
	cert          tls.Certificate
	leaf          *x509.Certificate
	chain         []*x509.Certificate // as in the file, the leaf first
	authority     *x509.Certificate   // the one that the chain leads to; nil if that is not known
	authorities   []*x509.Certificate
	firstToExpire *x509.Certificate // the certificate of the chain that expires first
	roots         *x509.CertPool
}

// read returns the contents of the files, or an error about each unreadable
// file.
func (f Files) read() (t fileTexts, err error) {
	var errs [3]error
	t.cert, errs[0] = readText(f.Cert)
	t.key, errs[1] = readText(f.Key)
	t.ca, errs[2] = readText(f.CA)
	return t, errors.Join(errs[:]...)
}

// load reads the files and checks that they belong together. An expired
// certificate is not an error: the node still serves its own host, and its
// peers log its name when they refuse it.
func (f Files) load() (*credentials, error) {
	t, err := f.read()
	if err != nil {
		return nil, err
	}
	return f.parse(t)
}

// parse checks the contents of the files, as load does.
func (f Files) parse(t fileTexts) (*credentials, error) {
	certs, errCert := ParseCerts(f.Cert, t.cert)
	keys, errKey := parseKeys(f.Key, t.key)
	authorities, errCA := ParseCerts(f.CA, t.ca)
	err := errors.Join(errCert, errKey, errCA)
	if err != nil {
		return nil, err
	}
	leaf := certs[0]
	m := &credentials{
		from: t, leaf: leaf, chain: certs, authorities: authorities, firstToExpire: leaf, roots: x509.NewCertPool(),
	}
	m.cert = tls.Certificate{Leaf: leaf}
	for _, c := range certs {
		m.cert.Certificate = append(m.cert.Certificate, c.Raw)
	}
	for _, c := range authorities {
		m.roots.AddCert(c)
	}
	var errs []error
	if m.id, err = FromCertificate(leaf); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", f.Cert, err))
	}
	if i := slices.IndexFunc(keys, func(k crypto.Signer) bool { return belongsTo(k, leaf) }); i >= 0 {
		m.cert.PrivateKey = keys[i]
	} else {
		errs = append(errs, fmt.Errorf("the key in %s does not belong to the certificate in %s", f.Key, f.Cert))
	}
	chains, err := m.verify(certs, x509.ExtKeyUsageAny, time.Now())
	if isTime(err) { // only the time is wrong: build the chain as of the day of issue, to find the certificate that has expired
		chains, err = m.verify(certs, x509.ExtKeyUsageAny, leaf.NotBefore.Add(time.Second))
	}
	switch {
	case err == nil:
		m.firstToExpire, m.authority = lastToBreak(chains), chains[0][len(chains[0])-1]
	case isTime(err):
		m.firstToExpire = slices.MinFunc(certs, byEnd)
	default:
		errs = append(errs, fmt.Errorf("the certificate in %s is not signed by a CA in %s: %w", f.Cert, f.CA, err))
	}
	return m, errors.Join(errs...)
}

func belongsTo(key crypto.Signer, cert *x509.Certificate) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(cert.PublicKey)
}

// verify checks the chain of certs[0] as of the given time. It returns every
// chain that leads to an authority.
func (m *credentials) verify(certs []*x509.Certificate, usage x509.ExtKeyUsage, at time.Time) ([][]*x509.Certificate, error) {
	between := x509.NewCertPool()
	for _, c := range certs[1:] {
		between.AddCert(c)
	}
	return certs[0].Verify(x509.VerifyOptions{
		Roots: m.roots, Intermediates: between, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{usage},
	})
}

// isTime reports whether verification failed only because a certificate is not
// valid at that time.
func isTime(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}

func byEnd(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// lastToBreak looks at the certificate of each chain that expires first, and
// returns the one of these that expires last: until then, one chain is valid.
func lastToBreak(chains [][]*x509.Certificate) *x509.Certificate {
	ends := make([]*x509.Certificate, len(chains))
	for i, chain := range chains {
		ends[i] = slices.MinFunc(chain, byEnd)
		if root := chain[len(chain)-1]; root.NotAfter.Equal(ends[i].NotAfter) {
			ends[i] = root // no renewal helps a certificate that expires with its CA
		}
	}
	return slices.MaxFunc(ends, byEnd)
}

// ReadCerts reads the certificates of a PEM file. It returns an error if there is none.
func ReadCerts(path string) ([]*x509.Certificate, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	return ParseCerts(path, text)
}

// ParseCerts does the same for a text; path is its name in errors.
func ParseCerts(path, text string) ([]*x509.Certificate, error) {
	all, err := blocks(text)
	if err != nil {
		return nil, fmt.Errorf("read certificates from %s: %w", path, err)
	}
	var out []*x509.Certificate
	for _, block := range all {
		if block.Type != "CERTIFICATE" && strings.HasSuffix(block.Type, "CERTIFICATE") {
			return nil, fmt.Errorf("read certificates from %s: a %s block is not supported: convert it with openssl x509 -in %[1]s -out NEW", path, block.Type)
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("read certificates from %s: certificate %d: %w", path, len(out)+1, err)
		}
		out = append(out, c)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("read certificates: %s contains no PEM certificate%s", path, foundInstead(text))
	}
	return out, nil
}

// parseKeys returns at least one key, or an error.
func parseKeys(path, text string) (keys []crypto.Signer, err error) {
	all, err := blocks(text)
	if err != nil {
		return nil, fmt.Errorf("read key from %s: %w", path, err)
	}
	for _, block := range all {
		var key any
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY", block.Headers["DEK-Info"] != "":
			err = errors.New("encrypted keys are not supported: decrypt the key with openssl pkey -in OLD -out NEW")
		case block.Type == "PRIVATE KEY":
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		case block.Type == "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		case block.Type == "RSA PRIVATE KEY":
			key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
		default:
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read key from %s: %w", path, err)
		}
		signer, ok := key.(crypto.Signer)
		if !ok {
			return nil, fmt.Errorf("read key: the key in %s cannot sign", path)
		}
		keys = append(keys, signer)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("read key: %s contains no PEM private key%s", path, foundInstead(text))
	}
	return keys, nil
}

// foundInstead names what a file holds that lacks the expected PEM block.
func foundInstead(text string) string {
	if text == "" {
		return ": it is empty"
	}
	all, _ := blocks(text)
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("; found %s instead", cmp.Or(all[0].Type, "a PEM block without a type"))
}
