package issuer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	rebuildPause = 200 * time.Millisecond // so that many changes cost one rebuild
	rebuildEvery = time.Minute            // because certificates expire
	clockSlack   = 24 * time.Hour         // a revocation is sent for so long after its certificates have expired
)

// view is what the members of one group are told. Immutable.
type view struct {
	head     *issuerv1.FollowResponse // without revocations
	revoked  []member                 // in the order of their arrival
	gateways []Process                // of a region, as reported when the view was built
	replaced chan struct{}            // closed when there is a different view
}

// views builds one view for each group that has followers. A change that does not concern a group
// leaves its view in place, and so sends its members nothing. Safe for concurrent use.
type views struct {
	// Set by newViews, then constant.
	cfg        Config
	registry   *registry
	quotas     *quotas
	rebuilding func() bool
	stale      chan struct{} // of size 1: a row has changed that may concern all groups
	joined     chan struct{} // of size 1: changed is not empty

	mu      sync.Mutex // guards the fields below
	all     map[group]*view
	changed map[group]bool // regions whose members have changed since the last rebuild
}

func newViews(cfg Config, r *registry, q *quotas, rebuilding func() bool) *views {
	return &views{
		cfg: cfg, registry: r, quotas: q, rebuilding: rebuilding, stale: make(chan struct{}, 1), joined: make(chan struct{}, 1),
		all: map[group]*view{}, changed: map[group]bool{},
	}
}

func (v *views) invalidate() { wakeup.Send(v.stale) }

// rowChanged has the views rebuilt that a row concerns. The join of a node concerns only its region, unless
// its name is locked out. That of an edge concerns nobody.
func (v *views) rowChanged(row Row) {
	h, _ := holderOf(row.Key) // other keys have no role
	switch g := groupOf(h.ID); {
	case row.Kind == kindUse, row.Kind == kindGrant, row.Kind == kindMember && g.role == identity.Client:
	case row.Kind == kindMember && g.role == identity.Node && !v.cfg.Identity.IsLockedOut(g.region, h.ID.Name):
		v.mu.Lock()
		v.changed[g] = true
		v.mu.Unlock()
		wakeup.Send(v.joined)
	default:
		v.invalidate()
	}
}

// get returns the view of a group.
func (v *views) get(g group) *view {
	v.mu.Lock()
	current := v.all[g]
	v.mu.Unlock()
	if current != nil {
		return current
	}
	built := v.build(g, v.revoked())
	defer v.invalidate() // a row may have changed meanwhile
	v.mu.Lock()
	defer v.mu.Unlock()
	v.all[g] = cmp.Or(v.all[g], built)
	return v.all[g]
}

func (v *views) run(ctx context.Context) {
	var seen string
	var builtAt time.Time
	for {
		changed := false
		select {
		case <-ctx.Done():
			return
		case <-v.stale:
			changed = true
		case <-v.joined:
		case <-beat.Next(time.Second):
		}
		met, evicted := v.cfg.Directory.Globals()
		directory := fmt.Sprint(met, evicted, v.cfg.Directory.Routers())
		began := time.Now()
		all := changed || directory != seen || began.Sub(builtAt) > rebuildEvery
		if all {
			seen = directory
			builtAt = began
		}
		if v.rebuild(all) {
			_ = backoff.Wait(ctx, max(rebuildPause, 4*time.Since(began))) // the next round sees the end of ctx
		}
	}
}

// rebuild builds all views again, or only those of regions whose members or gateways have changed. It
// reports whether there were any.
func (v *views) rebuild(all bool) (built bool) {
	v.mu.Lock()
	old := maps.Clone(v.all)
	changed := v.changed
	v.changed = map[group]bool{}
	v.mu.Unlock()
	revoked := sync.OnceValue(v.revoked)
	for g, before := range old {
		switch {
		case all:
			v.replace(g, before, v.build(g, revoked()))
		case changed[g] || !slices.Equal(before.gateways, v.gatewaysOf(g)):
			v.replace(g, before, v.build(g, before.revoked))
		default:
			continue
		}
		built = true
	}
	return built
}

// replace stores the next view of a group, and wakes the followers if it tells them something else.
func (v *views) replace(g group, before, after *view) {
	sameRevocation := func(a, b member) bool { return a.arrival == b.arrival }
	same := proto.Equal(before.head, after.head) && slices.EqualFunc(before.revoked, after.revoked, sameRevocation)
	if same {
		after.replaced = before.replaced
	}
	v.mu.Lock()
	v.all[g] = after
	v.mu.Unlock()
	if !same {
		close(before.replaced)
	}
}

func (v *views) build(g group, revoked []member) *view {
	a := v.registry.currentAuthority()
	gateways := v.gatewaysOf(g)
	head := &issuerv1.FollowResponse{Directions: v.directions(g), Trust: a.signed, Rebuilding: v.rebuilding()}
	out := &view{head: head, gateways: gateways, replaced: make(chan struct{})}
	if a.key != nil {
		out.head.Issuer = identity.Fingerprint(a.key.Certificate())
	}
	for _, m := range revoked {
		if signed.Concerns(identity.ID{Region: g.region}, m.Holder) {
			out.revoked = append(out.revoked, m)
		}
	}
	head.LockedOut = v.lockedOut(out.revoked)
	return out
}

// lockedOut returns the sorted paths of the workers that an operator has revoked, unless another host with
// the name has started. Their machines get no traffic.
func (v *views) lockedOut(revoked []member) (paths []string) {
	owners := map[group]map[string]member{}
	isWaiting := func(m member) bool { return m.revocation == nil && m.info.GetUnstarted() }
	for _, m := range revoked {
		g := groupOf(m.ID)
		if g.role != identity.Node || !m.isRevokedByOperator() {
			continue
		}
		if owners[g] == nil {
			owners[g] = v.registry.owners(g, v.cfg.Now(), isWaiting)
		}
		if owners[g][m.ID.Name].revocation != nil {
			paths = append(paths, g.region+"/"+m.ID.Name)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// revoked returns the revoked members whose certificates may still be valid, in the order of their
// arrival.
func (v *views) revoked() []member {
	ttl, now := v.registry.currentAuthority().ttl, v.cfg.Now().Add(-clockSlack)
	all := slices.DeleteFunc(v.registry.revoked(), func(m member) bool {
		return m.expiredBefore(now, ttl)
	})
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.arrival, b.arrival) })
	return all
}
