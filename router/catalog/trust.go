package catalog

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// verifyRouters returns cfg with a check of the router's identity in the fleet in place of
// its host name. A router's certificate need not contain the address that is dialed. If cfg
// has a verification of its own, it is returned unchanged.
func verifyRouters(cfg *tls.Config) *tls.Config {
	if verifiesItself(cfg) {
		return cfg
	}
	return verifyPeers(cfg, "router", func(fleet string) func(identity.ID) error { return identity.HasRole(fleet, identity.Router) })
}

// verifyNodes is verifyRouters for the nodes of a region. It checks their identity also if cfg has a
// verification of its own.
func verifyNodes(cfg *tls.Config, region string) *tls.Config {
	return verifyPeers(cfg, "home node", func(fleet string) func(identity.ID) error {
		return identity.InRegion(fleet, region, identity.Node, identity.Gateway)
	})
}

func verifiesItself(cfg *tls.Config) bool {
	return cfg.InsecureSkipVerify || cfg.VerifyPeerCertificate != nil
}

// verifyPeers returns cfg with a check of the peer's identity. kind names the peer in errors. If the
// certificate in cfg has no fleet, any fleet is accepted.
func verifyPeers(cfg *tls.Config, kind string, accept func(fleet string) func(identity.ID) error) *tls.Config {
	fleet := fleetOf(cfg)
	out := cfg.Clone()
	if !verifiesItself(cfg) {
		out.InsecureSkipVerify = true // VerifyConnection verifies the certificate instead
	}
	out.VerifyConnection = func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) == 0 {
			return fmt.Errorf("the %s presented no certificate", kind)
		}
		if !verifiesItself(cfg) {
			if err := verifyChain(cs.PeerCertificates, cfg.RootCAs); err != nil {
				return fmt.Errorf("the %s's certificate is not valid: %w", kind, err)
			}
		}
		id, err := identity.FromCertificate(cs.PeerCertificates[0])
		if err != nil {
			return fmt.Errorf("the %s's certificate is not a Firebreak certificate: %w", kind, err)
		}
		if err := accept(cmp.Or(fleet, id.Fleet))(id); err != nil {
			return fmt.Errorf("%v is not a %s of this fleet: %w", id, kind, err)
		}
		if cfg.VerifyConnection != nil {
			return cfg.VerifyConnection(cs)
		}
		return nil
	}
	return out
}

func verifyChain(certs []*x509.Certificate, roots *x509.CertPool) error {
	between := x509.NewCertPool()
	for _, c := range certs[1:] {
		between.AddCert(c)
	}
	_, err := certs[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
	return err
}

// fleetOf returns the fleet in cfg's client certificate, or "" if there is none.
func fleetOf(cfg *tls.Config) string {
	cert, err := clientCertificate(cfg)
	if err != nil || cert == nil || len(cert.Certificate) == 0 {
		return ""
	}
	leaf, err := x509.ParseCertificate(cert.Certificate[0])
	if err != nil || len(leaf.URIs) != 1 {
		return ""
	}
	return leaf.URIs[0].Host
}

func clientCertificate(cfg *tls.Config) (*tls.Certificate, error) {
	if len(cfg.Certificates) > 0 {
		return &cfg.Certificates[0], nil
	}
	if cfg.GetClientCertificate == nil {
		return nil, errors.New("no certificate")
	}
	return cfg.GetClientCertificate(&tls.CertificateRequestInfo{})
}

// guard is the type of Config.Guard.
type guard = func(chain []*x509.Certificate, disconnect func()) (release func())

// guardBoth returns a guard that ends the connections to revoked peers, and also calls own, which may be nil.
func guardBoth(source *identity.Source, own guard) guard {
	if own == nil {
		return source.Guard
	}
	return func(chain []*x509.Certificate, disconnect func()) func() {
		release := source.Guard(chain, disconnect)
		releaseOwn := own(chain, disconnect)
		return func() {
			releaseOwn()
			release()
		}
	}
}
