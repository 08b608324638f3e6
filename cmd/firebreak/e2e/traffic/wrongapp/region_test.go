//go:build integration

package wrongapp

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	"github.com/firebreak-dev/firebreak/region/reseed"
)

// A life has one of the events of this file.

func (l *life) stopAll() {
	for _, h := range l.hosts {
		h.stopDaemon()
		h.stopNode()
	}
}

// restore takes the region back to a checkpoint from before a move, and from before the withdrawal of a
// machine that was published by hand. The daemons start last.
func (l *life) restore(h *host) {
	l.deploy(h)
	byHand := l.deployIn(l.otherHost(h), nil)
	l.recover()
	l.stopAll()
	for _, other := range l.hosts {
		other.prepareCheckpoint()
	}
	l.recover()
	inCheckpoint := slices.Clone(l.claims)
	l.end(byHand.socket)
	l.openPrivately([]netip.AddrPort{byHand.socket})
	l.move(h)
	l.stopAll()
	for _, c := range l.claims {
		if !slices.Contains(inCheckpoint, c) {
			l.release(c) // the region may be ready before its daemon lists it
		}
		c.published = false // the operator publishes again what still runs
	}
	former := l.generation.String()
	l.generation.Number++
	for _, other := range l.hosts {
		state := reseed.State{Generation: l.generation.String(), Former: former, Began: time.Now(), Boot: other.bootID()}
		harness.Check(l.t, reseed.Dir(other.path("")).Schedule(state, former))
	}
	_, err := l.operator.RaiseGeneration(l.t.Context(), &globalv1.RaiseGenerationRequest{Region: home, Generation: l.generationProto()})
	harness.Check(l.t, err)
	l.startNodes()
	l.speakThrough(l.otherHost(h))
	l.recover()
}

// prepareCheckpoint copies the database of a node that is down to where a reseed takes it from.
func (h *host) prepareCheckpoint() {
	t := h.life.t
	prepared, err := reseed.Dir(h.path("")).NewDatabase()
	harness.Check(t, err)
	files, err := filepath.Glob(filepath.Join(h.path(""), "node.db*"))
	harness.Check(t, err)
	for _, file := range files {
		data, err := os.ReadFile(file)
		harness.Check(t, err)
		harness.Check(t, os.WriteFile(filepath.Join(filepath.Dir(prepared), filepath.Base(file)), data, 0o600))
	}
}

// removeRegion removes the region while its nodes are down, and adds it again. Then the router restarts from
// the machines that it had saved before.
func (l *life) removeRegion() {
	older := l.savedMachines()
	l.stopAll()
	for _, c := range l.claims {
		l.release(c)
	}
	_, err := l.operator.RemoveRegion(l.t.Context(), &globalv1.RemoveRegionRequest{Region: home, Force: true})
	harness.Check(l.t, err)
	for _, c := range l.claims {
		l.witness.drops(c.route)
	}
	l.generation.Number++
	l.addRegion()
	l.restartRouterFrom(older)
}
