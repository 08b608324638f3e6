package actionlog

import (
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// ofIssuer describes a call of the issuer. These calls carry secrets, and no text has one.
func ofIssuer(c call) *clusterv1.Action {
	switch r := c.request.(type) {
	case *issuerv1.CreateTokenRequest:
		created, _ := c.response.(*issuerv1.CreateTokenResponse)
		purpose := "the role " + r.GetRole()
		if r.GetRegion() != "" {
			purpose = "region " + r.GetRegion()
		}
		if r.GetName() != "" {
			purpose = r.GetName() + " in " + purpose
		}
		if name, ok := strings.CutSuffix(r.GetName(), identity.ReaderSuffix); ok && r.GetRole() == alarm.RoleEdge {
			purpose = "the reader " + name
		}
		return newAction("token", r.GetRegion(), "created token %s for %s", created.GetToken().GetId(), purpose)
	case *issuerv1.RevokeTokenRequest: // it has succeeded, so this is an id
		return newAction("revoke", "", "revoked token %s", r.GetId())
	case *issuerv1.RevokeRequest:
		return ofRevocation(r)
	case *issuerv1.GrantNamesRequest:
		return ofGrant(r)
	case *issuerv1.SetAuthorityRequest:
		return ofAuthority(r)
	case *issuerv1.FinishRebuildRequest:
		if finished, _ := c.response.(*issuerv1.FinishRebuildResponse); finished.GetChanged() {
			return newAction("authority", "", "finished the rebuild of the global nodes")
		}
	}
	return nil
}

// ofRevocation names the holders. It concerns a region if all of them do.
func ofRevocation(r *issuerv1.RevokeRequest) *clusterv1.Action {
	if r.GetDryRun() || len(r.GetRevocations()) == 0 {
		return nil
	}
	var names []string
	var previous identity.ID
	var region string
	for i, one := range r.GetRevocations() {
		h, err := signed.Subject(one)
		if err != nil {
			return nil
		}
		role := h.ID.Role.String()
		if h.ID.Role == identity.Client && h.Host != "" && !h.ID.IsReader() {
			role = alarm.RoleEdge
		}
		if h.ID != previous {
			names = append(names, alarm.MemberPath(role, h.ID.Region, h.ID.Name))
		}
		previous = h.ID
		if i == 0 {
			region = h.ID.Region
		} else if region != h.ID.Region {
			region = ""
		}
	}
	return newAction("revoke", region, "revoked %s", alarm.Abbreviate(names))
}

func ofAuthority(r *issuerv1.SetAuthorityRequest) *clusterv1.Action {
	var did []string
	if len(r.GetIssuer()) > 0 {
		ttl := time.Duration(r.GetTtlMs()) * time.Millisecond
		did = append(did, "set a new issuing key, for certificates valid for "+ttl.String())
	}
	if list, err := signed.ReadTrust(r.GetTrust()); err == nil {
		var fingerprints []string
		for _, a := range list.Authorities {
			fingerprints = append(fingerprints, identity.Fingerprint(a))
		}
		did = append(did, "set the list of trusted CAs to "+alarm.Abbreviate(fingerprints))
	}
	if len(did) == 0 {
		return nil
	}
	return newAction("authority", "", "%s", strings.Join(did, ", and "))
}

func ofGrant(r *issuerv1.GrantNamesRequest) *clusterv1.Action {
	var did []string
	if len(r.GetAdd()) > 0 {
		did = append(did, "added "+alarm.Abbreviate(r.GetAdd()))
	}
	if len(r.GetRemove()) > 0 {
		did = append(did, "removed "+alarm.Abbreviate(r.GetRemove()))
	}
	if len(did) == 0 {
		return nil
	}
	id, _ := identity.Parse(r.GetIdentity()) // the call has succeeded
	return newAction("authority", id.Region, "changed the DNS names of %v %s: %s", id.Role, id.Name, strings.Join(did, "; "))
}
