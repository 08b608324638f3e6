package issuer

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// authority is the issuing key and the list of authorities. Its zero value has neither.
type authority struct {
	key     *identity.Issuer
	ttl     time.Duration
	trust   signed.Trust
	signed  *issuerv1.Signed // of trust
	issuing string           // fingerprint of the authority in trust that key is below; empty if there is none
}

func (a *authority) findIssuing() {
	a.issuing = ""
	for _, c := range a.trust.Authorities {
		if a.key != nil && a.key.Certificate().CheckSignatureFrom(c) == nil {
			a.issuing = identity.Fingerprint(c)
			return
		}
	}
}

// member is a holder that has joined or was revoked.
type member struct {
	identity.Holder
	info       *issuerv1.Member // nil if it has never joined; never changed, only replaced
	revocation *issuerv1.Signed // nil unless it was revoked
	revokedAt  time.Time
	arrival    uint64 // orders the revocations by their arrival at this node
	removed    bool   // an operator has made it leave
	shortLived bool   // it has joined under a short-lived name, which is slow to check

	presented *x509.Certificate // in the current call; nil unless the member is the caller
}

// isLive reports whether the member has a certificate that peers accept.
func (m member) isLive(now time.Time) bool {
	return m.revocation == nil && m.info.GetExpiresUnixMs() > now.UnixMilli()
}

func (m member) isRevokedByOperator() bool {
	return m.revocation != nil && len(m.revocation.GetHostKey()) == 0
}

// group is the members of one region, or of one other role.
type group struct {
	role   identity.Role
	region string
}

func groupOf(id identity.ID) group { return group{identity.NewHolder(id, "").ID.Role, id.Region} }

// registry has all rows in memory. Safe for concurrent use.
type registry struct {
	trusted func() []*x509.Certificate // the authorities of this node; it does not block

	mu        sync.Mutex // guards the fields below
	ranks     map[[2]string]string
	authority authority
	tokens    map[string]*issuerv1.Token // by the hash of the secret, without uses; never changed, only replaced
	uses      map[string]uint32          // by the token's id
	pastUses  map[string]uint32          // the same, for uses whose rows were deleted
	members   map[group]map[identity.Holder]member
	arrivals  uint64

	operators  map[string]int64                    // by name: the expiry of the certificate, in Unix milliseconds
	grants     map[identity.Holder]*issuerv1.Grant // never changed, only replaced
	unverified *Row                                // the last list of authorities, if its signature was refused
}

func newRegistry(trusted func() []*x509.Certificate) *registry {
	return &registry{
		trusted: trusted, operators: map[string]int64{}, grants: map[identity.Holder]*issuerv1.Grant{},
		ranks: map[[2]string]string{}, tokens: map[string]*issuerv1.Token{}, uses: map[string]uint32{},
		members: map[group]map[identity.Holder]member{}, pastUses: map[string]uint32{},
	}
}

// apply takes a row, unless it has that version or a later one.
func (r *registry) apply(row Row, rank string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := [2]string{row.Kind, row.Key}
	had, known := r.ranks[key]
	if row.Deleted {
		if known {
			delete(r.ranks, key)
			r.remove(row)
		}
		return nil
	}
	if known && rank <= had {
		return nil
	}
	if err := r.decode(row, known); err != nil {
		return fmt.Errorf("%s: %w", row.Kind, err)
	}
	r.ranks[key] = rank
	return nil
}

func (r *registry) decode(row Row, known bool) error {
	switch row.Kind {
	case kindTrust:
		return r.decodeTrust(row)
	case kindGrant:
		var grant issuerv1.Grant
		h, err := holderOf(row.Key)
		if err := cmp.Or(err, proto.Unmarshal(row.Data, &grant)); err != nil {
			return err
		}
		r.grants[h] = &grant
	case kindKey:
		var m issuerv1.SetAuthorityRequest
		if err := proto.Unmarshal(row.Data, &m); err != nil {
			return err
		}
		key, err := identity.ParseIssuer(m.GetIssuer())
		if err != nil {
			return err
		}
		r.authority.key, r.authority.ttl = key, time.Duration(m.GetTtlMs())*time.Millisecond
		r.authority.findIssuing()
	case kindToken:
		var t issuerv1.Token
		if err := proto.Unmarshal(row.Data, &t); err != nil {
			return err
		}
		r.tokens[row.Key] = &t
	case kindUse:
		if id, _, _ := strings.Cut(row.Key, " "); !known {
			r.uses[id]++
		}
	case kindPastUses:
		var t issuerv1.Token
		if err := proto.Unmarshal(row.Data, &t); err != nil {
			return err
		}
		r.pastUses[row.Key] = t.GetUses()
	case kindOperator:
		var o issuerv1.Operator
		if err := cmp.Or(fleet.Worker(row.Key).Check(), proto.Unmarshal(row.Data, &o)); err != nil {
			return err
		}
		r.operators[row.Key] = o.GetExpiresUnixMs()
	case kindMember, kindRevocation, kindDeparture:
		return r.decodeMember(row)
	}
	return nil
}

func (r *registry) decodeMember(row Row) error {
	h, err := holderOf(row.Key)
	if err != nil {
		return err
	}
	g := groupOf(h.ID)
	m := r.members[g][h]
	m.Holder = h
	switch row.Kind {
	case kindMember:
		m.shortLived = fleet.IsShortLived(h.ID.Name)
		m.info = new(issuerv1.Member)
		err = proto.Unmarshal(row.Data, m.info)
	case kindDeparture:
		m.removed = true
	case kindRevocation:
		r.arrivals++
		m.revocation, m.revokedAt, m.arrival = new(issuerv1.Signed), time.UnixMilli(row.Written), r.arrivals
		err = proto.Unmarshal(row.Data, m.revocation)
	}
	if err != nil {
		return err
	}
	if r.members[g] == nil {
		r.members[g] = map[identity.Holder]member{}
	}
	r.members[g][h] = m
	return nil
}

// remove undoes what decode has made of a member's row.
func (r *registry) remove(row Row) {
	if row.Kind == kindUse {
		id, _, _ := strings.Cut(row.Key, " ")
		r.uses[id]--
		return
	}
	h, _ := holderOf(row.Key) // other keys match no member
	members := r.members[groupOf(h.ID)]
	m := members[h]
	switch row.Kind {
	case kindGrant:
		delete(r.grants, h)
	case kindMember:
		m.info = nil
	case kindRevocation:
		m.revocation = nil
	case kindDeparture:
		m.removed = false
	}
	if m.info == nil && m.revocation == nil && !m.removed {
		delete(members, h)
	} else {
		members[h] = m
	}
}

func (r *registry) currentAuthority() authority {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.authority
}

// member returns what is known of a holder.
func (r *registry) member(h identity.Holder) member {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.members[groupOf(h.ID)][h]
	m.Holder = h
	return m
}

// group returns the members of a group, those that joined first at the front. It leaves out hosts
// whose certificates expired before a time: with an autoscaler, those are nearly all.
func (r *registry) group(g group, since time.Time) (all []member) {
	r.mu.Lock()
	for _, m := range r.members[g] {
		if m.info == nil || m.info.GetExpiresUnixMs() >= since.UnixMilli() {
			all = append(all, m)
		}
	}
	r.mu.Unlock()
	slices.SortFunc(all, byAge)
	return all
}

func byAge(a, b member) int {
	return cmp.Or(cmp.Compare(a.info.GetJoinedUnixMs(), b.info.GetJoinedUnixMs()),
		cmp.Compare(a.ID.Name, b.ID.Name), cmp.Compare(a.Host, b.Host))
}

func (r *registry) groups() []group {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.members))
}

// token returns a copy of the token whose secret has a hash, with its uses; nil if there is none.
func (r *registry) token(hash string) *issuerv1.Token {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := proto.CloneOf(r.tokens[hash])
	if t != nil {
		t.Uses = r.uses[t.GetId()] + r.pastUses[t.GetId()]
	}
	return t
}

func (r *registry) tokenHashes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.tokens))
}

// has reports whether a row with that kind and key is stored.
func (r *registry) has(row Row) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.ranks[[2]string{row.Kind, row.Key}]
	return ok
}

// revoked returns all revoked members as of one moment, in no order.
func (r *registry) revoked() (out []member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, group := range r.members {
		for _, m := range group {
			if m.revocation != nil {
				out = append(out, m)
			}
		}
	}
	return out
}
