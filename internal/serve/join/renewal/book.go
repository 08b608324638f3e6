package renewal

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
)

// book has what a process has learned, and passes it on to the rest of the process. Only the
// follower uses learned, revoked and set.
type book struct {
	// Set by openBook, then constant.
	cfg     Config
	metrics *metrics
	changed chan struct{} // of size 1: there is something to save

	globals, routers, seeds addressList
	text                    atomic.Pointer[[]byte] // for the file; nil until it differs from what was read

	learned Learned
	encoded []byte
	revoked map[identity.Holder]bool // never changed, only replaced
}

func openBook(cfg Config, m *metrics) *book {
	b := &book{cfg: cfg, metrics: m, changed: make(chan struct{}, 1)}
	l, err := ReadLearned(cfg.Identity.Files())
	if err != nil {
		cfg.Logger.Error("cannot read the saved addresses and revocations: fetching them again from a global node", "err", err)
	}
	b.encoded = l.encode()
	b.publish(l)
	l.Revoked = revocation.Merge(l.Revoked, cfg.Revoked)
	b.set(l.movedTo(cfg.Addresses.GetGossip(), cfg.Identity))
	return b
}

// configured returns all addresses of the configuration file.
func (b *book) configured() []string { return slices.Concat(b.cfg.Globals, b.cfg.Routers, b.cfg.Seeds) }

// issuers returns the global nodes in a random order. Those of the configuration are always among
// them, so that an operator can point a process to new ones. Safe for concurrent use.
func (b *book) issuers() []string {
	learned, _ := b.globals.get()
	return network.Shuffled(network.Distinct(learned, b.cfg.Globals))
}

// set makes the process use l, and has it saved.
func (b *book) set(l Learned) {
	encoded := l.encode()
	if bytes.Equal(encoded, b.encoded) {
		return
	}
	b.encoded = encoded
	b.text.Store(&encoded)
	wakeup.Send(b.changed)
	b.publish(l)
}

func (b *book) publish(l Learned) {
	if !slices.Equal(l.Revoked, b.learned.Revoked) {
		b.revoked = revocation.Holders(l.Revoked)
		b.cfg.Identity.SetRevoked(b.revoked)
		b.metrics.revoked.Set(float64(len(b.revoked)))
	}
	b.cfg.Identity.SetLockedOut(l.LockedOut)
	b.learned = l
	b.globals.set(l.inUse(b.cfg.Globals, l.Globals))
	b.routers.set(l.inUse(b.cfg.Routers, l.Routers))
	b.seeds.set(l.inUse(b.cfg.Seeds, l.Seeds))
}

// unsaved returns the content of the file, or nil if the process has learned nothing new.
func (b *book) unsaved() []byte {
	if text := b.text.Load(); text != nil {
		return *text
	}
	return nil
}
