package identity

import (
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
)

// AuthorityRunbook is the page about a CA that has expired, or whose key is lost.
const AuthorityRunbook = "docs/runbooks/authority-lost.md"

// authorityNotice replaces certexpiry.Notice for a long-lived CA: its replacement involves every host.
const authorityNotice = 90 * 24 * time.Hour

// IsLongLivedAuthority reports whether c is a CA that people replace. Programs rotate shorter ones.
func IsLongLivedAuthority(c *x509.Certificate) bool {
	return c.IsCA && c.NotAfter.After(c.NotBefore.AddDate(3, 0, 0))
}

// alarmFrom returns when the expiry of any certificate of a chain becomes an alarm.
func alarmFrom(c *x509.Certificate) time.Time {
	if IsLongLivedAuthority(c) {
		return c.NotAfter.Add(-authorityNotice)
	}
	return certexpiry.NoticeFrom(c.NotBefore, c.NotAfter)
}

// CheckAuthority returns an error with the remedy if a CA has expired.
func CheckAuthority(ca *x509.Certificate, now time.Time) error {
	if !now.After(ca.NotAfter) {
		return nil
	}
	remedy := "renew the CA with the tool that created it"
	if strings.HasPrefix(ca.Subject.CommonName, certexpiry.AuthorityPrefix) {
		remedy = "run 'firebreak init --new-authority' on one global host; all data stays (" + AuthorityRunbook + ")"
	}
	return fmt.Errorf("the CA expired at %s, and this host's clock shows %s. If the clock is right and the fleet has no newer CA, %s",
		ca.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339), remedy)
}

// CheckAuthority returns an error if the CA of the certificate in use has expired.
func (s *Source) CheckAuthority() error {
	m := s.current.Load()
	return m.checkAuthorityOf(m.chain, time.Now())
}

// Authority returns the CA of the certificate in use, or nil if that is not known.
func (s *Source) Authority() *x509.Certificate {
	m := s.current.Load()
	return m.authorityOf(m.chain)
}

func (m *credentials) checkAuthorityOf(chain []*x509.Certificate, now time.Time) error {
	if ca := m.authorityOf(chain); ca != nil {
		return CheckAuthority(ca, now)
	}
	return nil
}

// authorityOf returns the trusted CA that has signed the end of a chain and expires last, or nil.
func (m *credentials) authorityOf(chain []*x509.Certificate) (found *x509.Certificate) {
	for _, ca := range m.authorities {
		if (found == nil || ca.NotAfter.After(found.NotAfter)) && chain[len(chain)-1].CheckSignatureFrom(ca) == nil {
			found = ca
		}
	}
	return found
}
