package certdir

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

const (
	maxFileBytes = 1 << 20
	minRSABits   = 2048 // most proxies refuse shorter keys
)

// content is what one file has.
type content struct {
	chain []*x509.Certificate
	keys  map[string][]byte // as PEM, by the DER of the public key
	err   error
}

func readFile(f listing.File) content {
	if !f.Regular || f.Size > maxFileBytes {
		return content{err: errors.New("want a file of at most 1 MiB, or a link to one")}
	}
	data, err := os.ReadFile(f.Path)
	if err != nil {
		return content{err: err}
	}
	return parse(data)
}

func parse(data []byte) content {
	text, err := textfile.Text(data)
	if err != nil {
		return content{err: err}
	}
	c := content{keys: map[string][]byte{}}
	data = []byte(text)
	for range max(1, bytes.Count(data, []byte("-----BEGIN"))) {
		var block *pem.Block
		block, data = pem.Decode(data)
		switch {
		case block == nil:
			return content{err: errors.New("the file is incomplete, or not in the PEM format: write it again")}
		case block.Type == "CERTIFICATE":
			certificate, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return content{err: err}
			}
			c.chain = append(c.chain, certificate)
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			c.addKey(block.Bytes)
		}
	}
	return c
}

// addKey ignores a key that it cannot parse. The certificate that needs it reports that.
func (c content) addKey(der []byte) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		key, err = x509.ParsePKCS1PrivateKey(der)
	}
	if err != nil {
		key, err = x509.ParseECPrivateKey(der)
	}
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return
	}
	public, publicErr := x509.MarshalPKIXPublicKey(signer.Public())
	private, privateErr := x509.MarshalPKCS8PrivateKey(key)
	if publicErr == nil && privateErr == nil {
		c.keys[string(public)] = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	}
}

// certificate returns nil and no error for a file that has only keys or authorities.
func (c content) certificate(path string, keys map[string][]byte) (*Certificate, error) {
	at := slices.IndexFunc(c.chain, func(x *x509.Certificate) bool {
		return !x.IsCA || len(x.DNSNames) > 0 || len(c.chain) == 1 && keys[string(x.RawSubjectPublicKeyInfo)] != nil
	})
	if at < 0 {
		return nil, c.err
	}
	leaf := c.chain[at]
	out := &Certificate{Path: path, Key: keys[string(leaf.RawSubjectPublicKeyInfo)], NotAfter: leaf.NotAfter, notBefore: leaf.NotBefore}
	out.overdueAt = OverdueAt(leaf)
	for _, name := range leaf.DNSNames {
		if p, err := route.ParsePattern(name); err == nil && p.Path == "" && !slices.Contains(out.Names, p.Host) {
			out.Names = append(out.Names, p.Host)
		}
	}
	switch key, isRSA := leaf.PublicKey.(*rsa.PublicKey); {
	case len(out.Names) == 0:
		return nil, errors.New("it names no host: issue it with a subjectAltName such as DNS:shop.example.com")
	case out.Key == nil:
		return nil, errors.New("no key fits it: put its key beside it, in a .key or .pem file without a passphrase")
	case !isRSA && !hasCommonCurve(leaf): // Envoy would refuse all certificates for it
		return nil, errors.New("browsers cannot use its type of key: issue it with RSA or ECDSA P-256")
	case slices.ContainsFunc(leaf.Extensions, isMustStaple): // Envoy would refuse all certificates for it
		return nil, errors.New("it demands OCSP stapling, which is not set up for routes: issue it without Must-Staple")
	case isRSA && key.N.BitLen() < minRSABits:
		return nil, fmt.Errorf("its RSA key is too short: issue it with at least %d bits", minRSABits)
	}
	for _, x := range slices.Concat(c.chain[at:at+1], c.chain[:at], c.chain[at+1:]) {
		out.Chain = append(out.Chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: x.Raw})...)
	}
	if !slices.ContainsFunc(c.chain, func(x *x509.Certificate) bool { return bytes.Equal(x.RawSubject, leaf.RawIssuer) }) {
		out.issuer = string(leaf.RawIssuer)
		out.issuerHasURL = len(leaf.IssuingCertificateURL) > 0
	}
	sum := sha256.Sum256(out.Chain)
	out.Fingerprint = hex.EncodeToString(sum[:16])
	return out, nil
}

func hasCommonCurve(leaf *x509.Certificate) bool {
	key, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	return ok && key.Params().BitSize >= 256
}

// isMustStaple reports whether an extension is the TLS feature extension of RFC 7633.
func isMustStaple(e pkix.Extension) bool {
	return e.Id.Equal(asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24})
}
