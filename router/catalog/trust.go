package catalog

import (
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
	if cfg.InsecureSkipVerify || cfg.VerifyPeerCertificate != nil {
		return cfg
	}
	out, fleet := cfg.Clone(), fleetOf(cfg)
	out.InsecureSkipVerify = true // VerifyConnection verifies the certificate instead
	out.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := checkRouter(cs.PeerCertificates, cfg.RootCAs, fleet); err != nil {
			return err
		}
		if cfg.VerifyConnection != nil {
			return cfg.VerifyConnection(cs)
		}
		return nil
	}
	return out
}

// checkRouter verifies that the certificate belongs to a router of the fleet. An empty
// fleet accepts any fleet.
func checkRouter(certs []*x509.Certificate, roots *x509.CertPool, fleet string) error {
	if len(certs) == 0 {
		return errors.New("the router presented no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range certs[1:] {
		between.AddCert(c)
	}
	if _, err := certs[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between}); err != nil {
		return fmt.Errorf("the router's certificate is not valid: %w", err)
	}
	id, err := identity.FromCertificate(certs[0])
	if err != nil {
		return fmt.Errorf("the router's certificate is not a Firebreak certificate: %w", err)
	}
	if fleet == "" {
		fleet = id.Fleet
	}
	if err := identity.HasRole(fleet, identity.Router)(id); err != nil {
		return fmt.Errorf("%v is not a router of this fleet: %w", id, err)
	}
	return nil
}

// fleetOf returns the fleet in cfg's client certificate, or "" if there is none.
func fleetOf(cfg *tls.Config) string {
	cert, err := clientCertificate(cfg)
	if err != nil || cert == nil {
		return ""
	}
	leaf := cert.Leaf
	if leaf == nil && len(cert.Certificate) > 0 {
		if leaf, err = x509.ParseCertificate(cert.Certificate[0]); err != nil {
			return ""
		}
	}
	if leaf == nil || len(leaf.URIs) != 1 {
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
