package useraccess

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// Requests and answers are written like tokens, but hold no secret.
const (
	requestPrefix = "fbreq1_" // a wireRequest
	answerPrefix  = "fbans1_" // the certificate, its CA and the other trusted CAs, in DER
)

// OperatorTTL is the default lifetime of an operator's certificate. Only the signer can choose a longer one.
const OperatorTTL = 365 * 24 * time.Hour

type wireRequest struct {
	Request []byte // PKCS #10; only its key and common name count
	Seconds int64
}

// Request asks for an operator's certificate.
type Request struct {
	Name        string
	TTL         time.Duration
	Fingerprint string // of the key

	key *ecdsa.PublicKey
}

// operatorFiles returns the files of a public key. Each key has a directory, so no request overwrites one.
func operatorFiles(public []byte) (identity.Files, error) {
	dir, err := directory(identity.KeyFingerprint(public))
	base := filepath.Join(dir, "operator")
	return identity.Files{Cert: base + ".pem", Key: base + ".key", CA: filepath.Join(dir, identity.AuthorityCert)}, err
}

// NewRequest saves a new key, and returns the text of its request and its fingerprint.
func NewRequest(name string, ttl time.Duration) (text, fingerprint string, _ error) {
	if err := checkName(name, fleet.MaxNodeName); err != nil {
		return "", "", err
	}
	key, err := identity.NewKey()
	if err != nil {
		return "", "", err
	}
	files, err := operatorFiles(key.Public)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(files.Key), 0o700)
	}
	if err == nil {
		err = key.Save(files.Key)
	}
	if err != nil {
		return "", "", fmt.Errorf("save the key: %w", err)
	}
	request, err := key.Request(name)
	if err != nil {
		return "", "", err
	}
	data, err := asn1.Marshal(wireRequest{request, max(1, int64(ttl/time.Second))})
	return requestPrefix + token.Encode(data), identity.KeyFingerprint(key.Public), err
}

var (
	errRequest = exit.Usagef("the request is missing, truncated or changed: copy the whole line that 'firebreak access request' printed")
	errAnswer  = exit.Usagef("the answer is truncated or changed: copy the whole line that 'firebreak access sign' printed")
)

// ParseRequest finds a request in a text, and checks its signature.
func ParseRequest(text string) (Request, error) {
	if strings.Count(text, requestPrefix) > 1 {
		return Request{}, exit.Usagef("give one request at a time")
	}
	_, rest, _ := strings.Cut(text, requestPrefix)
	var wire wireRequest
	if _, err := asn1.Unmarshal(token.Decode(rest), &wire); err != nil || wire.Seconds <= 0 {
		return Request{}, errRequest
	}
	csr, err := x509.ParseCertificateRequest(wire.Request)
	if err != nil {
		return Request{}, errRequest
	}
	key, err := identity.ParsePublicKey(csr.RawSubjectPublicKeyInfo)
	if err != nil || csr.CheckSignature() != nil {
		return Request{}, errRequest
	}
	ttl := time.Duration(min(wire.Seconds, int64(OperatorTTL/time.Second))) * time.Second
	r := Request{csr.Subject.CommonName, ttl, identity.KeyFingerprint(csr.RawSubjectPublicKeyInfo), key}
	return r, checkName(r.Name, fleet.MaxNodeName)
}

// Answer is a signed request. It grants nothing until Command is handed out.
type Answer struct {
	Command string
	Expires time.Time
	Checked bool // a global node has confirmed that the name is not revoked
}

// Sign answers a request. It needs no running fleet. If c belongs to the CA's fleet, it provides the other
// trusted CAs, the default of routers, and the revoked names.
func Sign(ctx context.Context, c *client.Client, ca *identity.Authority, r Request, routers []string) (out Answer, _ error) {
	cert, err := ca.CertifyOperator(r.Name, r.key, r.TTL)
	if err != nil {
		return out, err
	}
	data := slices.Concat(cert.Raw, ca.Certificate().Raw)
	if own, _ := c.Identity(); own != nil && slices.ContainsFunc(own.Authorities(), ca.Certificate().Equal) {
		for _, other := range slices.DeleteFunc(slices.Clone(own.Authorities()), ca.Certificate().Equal) {
			data = append(data, other.Raw...)
		}
		if len(routers) == 0 {
			routers = routersOf(ctx, c)
		}
		members, err := tokenadmin.MembersNamed(ctx, c, r.Name)
		if slices.ContainsFunc(members, func(m tokenadmin.Member) bool { return m.ID.Role == identity.Operator && m.Revoked }) {
			return out, fmt.Errorf("operator/%s was revoked permanently: ask for a request with another name", r.Name)
		}
		out.Checked = err == nil
	}
	out.Command = acceptCommand(answerPrefix+token.Encode(data), routers)
	out.Expires = cert.NotAfter
	return out, checkRouters(routers)
}

func parseAnswer(text string) (identity.ID, []*x509.Certificate, error) {
	_, rest, _ := strings.Cut(text, answerPrefix)
	certs, err := x509.ParseCertificates(token.Decode(rest))
	if err != nil || len(certs) < 2 || certs[0].CheckSignatureFrom(certs[1]) != nil {
		return identity.ID{}, nil, errAnswer
	}
	id, err := identity.FromCertificate(certs[0])
	if err != nil || id.Role != identity.Operator {
		return identity.ID{}, nil, errAnswer
	}
	return id, certs, nil
}

func (a Acceptance) install() (Accepted, error) {
	id, certs, err := parseAnswer(a.Text)
	if err != nil {
		return Accepted{}, err
	}
	files, err := operatorFiles(certs[0].RawSubjectPublicKeyInfo)
	if err != nil {
		return Accepted{}, err
	}
	again := fleet.Command("access", "request", id.Name)
	if _, err := os.Stat(files.Key); err != nil {
		return Accepted{}, exit.Usagef("the key of this answer is not here: accept it on the machine and as the user that made the request, or run: %s", again)
	}
	if time.Now().After(certs[0].NotAfter) {
		return Accepted{}, exit.Usagef("the certificate in this answer has expired: run: %s", again)
	}
	if old, err := identity.ReadCerts(files.Cert); err == nil && !old[0].Equal(certs[0]) {
		return Accepted{}, exit.Usagef("you have accepted another answer to this request: for a new certificate, run: %s", again)
	}
	return a.save(id, []string{identity.Fingerprint(certs[1])}, func(string) (identity.Files, error) {
		if _, err := identity.Load(files); err == nil { // a repeated answer must not change the trusted CAs
			return files, nil
		}
		if err := identity.ReplaceFile(files.CA, identity.EncodeCerts(certs[1:]...), 0o644); err != nil {
			return files, err
		}
		return files, identity.ReplaceFile(files.Cert, identity.EncodeCerts(certs[0]), 0o644)
	})
}
