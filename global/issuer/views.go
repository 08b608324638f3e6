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

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/wakeup"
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
	replaced chan struct{}            // closed when there is a different view
}

// views builds one view for each group that has followers. A change that does not concern a group
// leaves its view in place, and so sends its members nothing. Safe for concurrent use.
type views struct {
	// Set by newViews, then constant.
	cfg      Config
	registry *registry
	stale    chan struct{} // of size 1: a row has changed

	mu  sync.Mutex // guards all
	all map[group]*view
}

func newViews(cfg Config, r *registry) *views {
	return &views{cfg: cfg, registry: r, stale: make(chan struct{}, 1), all: map[group]*view{}}
}

func (v *views) invalidate() { wakeup.Send(v.stale) }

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
		case <-beat.Next(time.Second):
		}
		met, evicted := v.cfg.Directory.Globals()
		directory := fmt.Sprint(met, evicted, v.cfg.Directory.Routers())
		if changed || directory != seen || time.Since(builtAt) > rebuildEvery {
			seen, builtAt = directory, time.Now()
			v.rebuild()
			_ = backoff.Wait(ctx, max(rebuildPause, 4*time.Since(builtAt))) // the next round sees the end of ctx
		}
	}
}

func (v *views) rebuild() {
	v.mu.Lock()
	old := maps.Clone(v.all)
	v.mu.Unlock()
	if len(old) == 0 {
		return
	}
	revoked := v.revoked()
	for g, before := range old {
		after := v.build(g, revoked)
		sameRevocation := func(a, b member) bool { return a.arrival == b.arrival }
		if proto.Equal(before.head, after.head) && slices.EqualFunc(before.revoked, after.revoked, sameRevocation) {
			continue
		}
		v.mu.Lock()
		v.all[g] = after
		v.mu.Unlock()
		close(before.replaced)
	}
}

func (v *views) build(g group, revoked []member) *view {
	a := v.registry.currentAuthority()
	head := &issuerv1.FollowResponse{Directions: v.directions(g), Trust: a.signed}
	out := &view{head: head, replaced: make(chan struct{})}
	if a.key != nil {
		out.head.Issuer = identity.Fingerprint(a.key.Certificate())
	}
	for _, m := range revoked {
		if signed.Concerns(identity.ID{Region: g.region}, m.Holder) {
			out.revoked = append(out.revoked, m)
		}
	}
	return out
}

// revoked returns the revoked members whose certificates may still be valid, in the order of their
// arrival.
func (v *views) revoked() []member {
	ttl, now := v.registry.currentAuthority().ttl, v.cfg.Now().Add(-clockSlack)
	all := slices.DeleteFunc(v.registry.revoked(), func(m member) bool {
		return m.Host != "" && m.info.GetExpiresUnixMs() < now.UnixMilli() && m.revokedAt.Add(ttl).Before(now)
	})
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.arrival, b.arrival) })
	return all
}
