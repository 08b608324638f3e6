package issuer

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// recordOperatorWithin limits the wait for a disk. The list is correct without the row, and the
// operator's next call tries again.
const recordOperatorWithin = 2 * time.Second

// ListOperators implements issuerv1.IssuerServiceServer.
func (s *Issuer) ListOperators(ctx context.Context, _ *issuerv1.ListOperatorsRequest) (*issuerv1.ListOperatorsResponse, error) {
	caller, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	if s.registry.currentAuthority().key == nil {
		return nil, errNoKey
	}
	expiries := s.registry.operatorExpiries()
	if expires := caller.presented.NotAfter.UnixMilli(); expires > expiries[caller.ID.Name] {
		expiries[caller.ID.Name] = expires
		s.recordOperator(ctx, &issuerv1.Operator{Name: caller.ID.Name, ExpiresUnixMs: expires})
	}
	out := &issuerv1.ListOperatorsResponse{}
	for _, name := range slices.Sorted(maps.Keys(expiries)) {
		m := s.registry.member(identity.NewHolder(identity.ID{Fleet: s.fleet(), Role: identity.Operator, Name: name}, ""))
		out.Operators = append(out.Operators, &issuerv1.Operator{Name: name, ExpiresUnixMs: expiries[name], Revoked: m.revocation != nil})
	}
	return out, nil
}

func (s *Issuer) recordOperator(ctx context.Context, o *issuerv1.Operator) {
	ctx, cancel := context.WithTimeout(ctx, recordOperatorWithin)
	defer cancel()
	if err := s.cfg.Put(ctx, newRow(kindOperator, o.GetName(), o)); err != nil {
		s.cfg.Logger.Warn("cannot record an operator's certificate", "peer", o.GetName(), "err", err)
	}
}

// operatorExpiries returns the known operators by name, with the expiry of their certificates in Unix
// milliseconds. That is zero for one whom only a token names.
func (r *registry) operatorExpiries() map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[string]int64{}
	for _, t := range r.tokens {
		out[t.GetCreatedBy()] = 0
	}
	maps.Copy(out, r.operators)
	return out
}

// admitters returns the operators who created the tokens that each holder has used, by the holder's key.
func (r *registry) admitters() map[string][]string {
	used := r.tokensByUser()
	r.mu.Lock()
	defer r.mu.Unlock()
	creators := map[string]string{} // by the token's id
	for _, t := range r.tokens {
		creators[t.GetId()] = t.GetCreatedBy()
	}
	out := make(map[string][]string, len(used))
	for holder, ids := range used {
		var names []string
		for _, id := range ids {
			if name, ok := creators[id]; ok {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		out[holder] = slices.Compact(names)
	}
	return out
}
