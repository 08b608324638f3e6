package authority

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Status is the answer of authority status.
type Status struct {
	Authorities []Authority `json:"authorities"` // the fleet's list; the caller's if the fleet has none
	IssuingKey  string      `json:"issuing_key"` // its fingerprint; empty if the fleet issues no certificates
	TTLMS       int64       `json:"ttl_ms"`      // life of the certificates that it issues
	Processes   []Process   `json:"processes"`   // without the revoked
}

// Authority is one authority of a fleet.
type Authority struct {
	Fingerprint  string `json:"fingerprint"`
	Created      int64  `json:"created_unix_ms"`
	Expires      int64  `json:"expires_unix_ms"`
	Issues       bool   `json:"issues"`       // the issuing key is below it
	Yours        bool   `json:"yours"`        // the caller's certificate is from it
	TrustedBy    int    `json:"trusted_by"`   // processes
	Certificates int    `json:"certificates"` // processes whose certificate is from it
}

// Describe returns the authorities of a fleet, and what each process has of them.
func Describe(ctx context.Context, c *client.Client) (s Status, _ error) {
	caller, err := c.Operator()
	if err != nil {
		return s, err
	}
	i, err := readIssuer(ctx, c, caller.Authorities())
	if err != nil {
		return s, err
	}
	if s.Processes, err = readProcesses(ctx, c, i); err != nil {
		return s, err
	}
	if i.key != nil {
		s.IssuingKey, s.TTLMS = identity.Fingerprint(i.key), i.ttl.Milliseconds()
	}
	list := i.trust.Authorities
	if len(list) == 0 {
		list = caller.Authorities()
	}
	for _, a := range list {
		fingerprint := identity.Fingerprint(a)
		s.Authorities = append(s.Authorities, Authority{
			Fingerprint: fingerprint, Created: a.NotBefore.UnixMilli(), Expires: a.NotAfter.UnixMilli(),
			Issues: i.issuesFrom(a), Yours: caller.Facts("").GetAuthority() == fingerprint,
			TrustedBy:    len(names(s.Processes, func(p Process) bool { return p.trusts(fingerprint) })),
			Certificates: len(names(s.Processes, func(p Process) bool { return p.Authority == fingerprint })),
		})
	}
	return s, nil
}

// Remarks returns a line for each way in which processes differ from what the issuer tells them.
func (s Status) Remarks() []string {
	isListed := func(fingerprint string) bool {
		return slices.ContainsFunc(s.Authorities, func(a Authority) bool { return a.Fingerprint == fingerprint })
	}
	var o objections
	o.add(s.Processes, "no answer: %s", func(p Process) bool { return !p.Answers })
	o.add(s.Processes, "trusts a different set of CAs: %s", func(p Process) bool {
		lacks := slices.ContainsFunc(s.Authorities, func(a Authority) bool { return !p.trusts(a.Fingerprint) })
		return p.isKnown() && (lacks || slices.ContainsFunc(p.Trusts, func(f string) bool { return !isListed(f) }))
	})
	o.add(s.Processes, "has a certificate that was not signed by the current issuing key (intermediate CA): %s",
		func(p Process) bool { return p.IssuingKey != "" && p.IssuingKey != s.IssuingKey })
	o.add(s.Processes, "did not join with a token, so update its certificate and ca.pem by hand: %s",
		func(p Process) bool { return p.Answers && !p.Joined })
	o.add(s.Processes, "does not report which CAs it trusts (a Go proxy does not): %s",
		func(p Process) bool { return p.Answers && !p.isKnown() })
	return o
}
