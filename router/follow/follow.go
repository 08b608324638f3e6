// Package follow decides what a reader believes of a region's machines. A router follows gateways with it,
// and a catalog follows nodes and routers. The reader stores the rows, and has one source at a time.
//
// The rule is that the later position of a worker wins. The reader keeps a mark for each app and worker:
// the latest position that it has seen. A source that is behind a mark can take traffic away, but gives
// none. What it says instead is kept as a doubt, and applies once the source has caught up. A source that
// has been ready for patience.LostWrite is believed about the workers that it hears, because a write can be lost.
//
// A source that is not ready may lack rows, so its list removes a machine only if its position proves the
// end. Pods have no position, and follow the current ready source.
//
// The package does no I/O, and nothing in it is safe for concurrent use.
//
// This package is not a supported API: any release may change it.
package follow

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Key identifies the claim of one worker for one machine.
type Key struct {
	Worker fleet.Worker
	ID     fleet.MachineID
}

// Named is a message about one machine.
type Named interface {
	GetWorker() string
	GetId() string
}

// KeyOf returns the key in a message. It may be invalid.
func KeyOf(m Named) Key {
	return Key{Worker: fleet.Worker(m.GetWorker()), ID: fleet.MachineID(m.GetId())}
}

// Compare orders keys by worker, and then by id.
func Compare(a, b Key) int {
	if a.Worker != b.Worker {
		return strings.Compare(string(a.Worker), string(b.Worker))
	}
	return strings.Compare(string(a.ID), string(b.ID))
}

// IsValid reports whether both names are valid.
func (k Key) IsValid() bool { return k.Worker.Check() == nil && k.ID.Check() == nil }

// Standing says how much traffic a row gets.
type Standing uint8

// The standings, the worst first.
const (
	Displaced Standing = iota // another machine has its address and port
	Idle
	LastResort
	Suspect
	Serving
)

// Row is a version of a machine, in the form in which the reader stores it. Its methods are rarely called.
type Row interface {
	comparable
	Standing() Standing
	Addresses() []string
	Sockets() []evidence.Socket // none if it sleeps or has no port
	Confirmed() bool            // its source hears its worker
}

// App is the reader's store of one app's rows in the region.
type App[R Row] interface {
	Name() fleet.App
	Marks() *Marks // it also identifies the store
	Source() Source
	Keys() iter.Seq[Key]
	Get(Key) (R, bool)
	Set(Key, R)
	Remove(k Key, ended bool) // it is also called for an end of a machine that the app lacks
}

// Source is what the present source has said about itself.
type Source struct {
	Ready     bool          // it has caught up with the region, so its list of the app is whole
	ReadyFor  time.Duration // for how long it has been the source, and ready
	Positions Positions     // up to which it has sent everything, as far as it has said
	Withholds bool          // it has rows that it does not show
	Relays    bool          // it is a router, which has followed the region itself

	lags bool // its list has a machine that has ended, so it may lack the successor
}

func (s Source) isTrusted() bool { return s.Ready && s.ReadyFor >= patience.LostWrite }

// Positions has a position for each of some workers.
type Positions map[fleet.Worker]claim.Position

// PositionsOf returns the positions in a status, or nil if it has none.
func PositionsOf(points []*clusterv1.Point) Positions {
	if len(points) == 0 {
		return nil
	}
	all := make(Positions, len(points))
	for _, p := range points {
		all[fleet.Worker(p.GetNode())] = claim.PositionOf(p)
	}
	return all
}

// Region follows the apps of one region. The zero value is ready.
type Region[A App[R], R Row] struct {
	Memory
	doubts map[*Marks]*doubts[A, R]
	rivals rivals[A]
	lacked map[*Marks]map[Key]claim.Position // see AsOf; unlike the doubts, it outlasts a change of source
}

// doubts has the machines of an app on which the source and the reader differ.
type doubts[A App[R], R Row] struct {
	app     A
	listing bool // the source's list has not ended, so a machine that it has not named may still come
	words   map[Key]word[R]
}

// word is what the source says about a machine.
type word[R Row] struct {
	row     R
	at      claim.Position // if it lacks the machine: the mark before it said so, which its other rows may raise
	present bool
	inList  bool
}

// SourceChanged forgets what the last source has said. Each app then needs a list of the new one.
func (r *Region[A, R]) SourceChanged() {
	r.doubts = nil
	r.rivals = rivals[A]{}
}

func (r *Region[A, R]) doubtsOf(app A) *doubts[A, R] {
	d := r.doubts[app.Marks()]
	if d == nil {
		d = &doubts[A, R]{app: app}
		if r.doubts == nil {
			r.doubts = map[*Marks]*doubts[A, R]{}
		}
		r.doubts[app.Marks()] = d
	}
	return d
}

func (d *doubts[A, R]) set(k Key, w word[R]) {
	if d.words == nil {
		d.words = map[Key]word[R]{}
	}
	d.words[k] = w
}

// BeginList must be called when the source begins to send all machines of an app.
func (r *Region[A, R]) BeginList(app A) {
	d := r.doubtsOf(app)
	d.listing = true
	d.words = nil
	for k := range app.Keys() {
		d.set(k, word[R]{at: app.Marks().Of(k.Worker)})
		if !app.Marks().Of(k.Worker).IsKnown() {
			app.Marks().spend(k.Worker)
		}
	}
}

// EndList must be called when the source has sent them.
func (r *Region[A, R]) EndList(app A) {
	if d := r.doubts[app.Marks()]; d != nil {
		d.listing = false
		r.review(d)
	}
}

// Put takes the source's version of a machine. The reader must be free to keep k.
func (r *Region[A, R]) Put(app A, k Key, row R, at claim.Position) {
	d := r.doubts[app.Marks()]
	w := word[R]{row: row, at: at, present: true, inList: d != nil && d.listing}
	source := app.Source()
	if !judgeRow(app, k, w, source) {
		r.doubtsOf(app).set(k, w)
		return
	}
	r.resolve(app, k)
	if !source.Ready && !source.Relays {
		r.noteTenant(app, k, row)
	}
}

// Gone takes the source's word that it does not have a machine any more. ended says that its owner ended it.
func (r *Region[A, R]) Gone(app A, k Key, at claim.Position, ended bool) {
	source := app.Source()
	if !ended && !source.Ready && !source.Relays {
		if _, has := app.Get(k); has || r.IsDoubted(app, k) {
			r.doubtsOf(app).set(k, word[R]{at: app.Marks().Of(k.Worker)})
		}
		return
	}
	r.resolve(app, k)
	app.Marks().raise(k.Worker, at)
	if !at.IsKnown() {
		app.Marks().spend(k.Worker)
	}
	app.Remove(k, ended)
	app.Marks().forgetOldest(app.Keys())
}

// Review judges all doubts again. Call it when the source's status changes, and every few seconds.
func (r *Region[A, R]) Review() {
	if len(r.doubts) == 0 {
		r.doubts = nil // after a change of source it had every app, and a map never shrinks
		return
	}
	byName := func(a, b *doubts[A, R]) int { return cmp.Compare(a.app.Name(), b.app.Name()) }
	for _, d := range slices.SortedFunc(maps.Values(r.doubts), byName) {
		if !d.listing {
			r.review(d)
		}
	}
}

func (r *Region[A, R]) review(d *doubts[A, R]) {
	source := d.app.Source()
	source.lags = d.hasEnded(source)
	for _, k := range slices.SortedFunc(maps.Keys(d.words), Compare) {
		w := d.words[k]
		switch {
		case w.present && judgeRow(d.app, k, w, source), !w.present && judgeAbsence(d.app, k, w.at, source):
			r.resolve(d.app, k)
		case !w.present && !source.Ready && !source.Relays:
			r.noteLacked(d.app, k, w.at)
			r.noteUnlisted(d.app, k)
		}
	}
	d.app.Marks().forgetOldest(d.app.Keys())
	if len(d.words) == 0 {
		delete(r.doubts, d.app.Marks())
	}
}

// resolve ends all doubt about a machine.
func (r *Region[A, R]) resolve(app A, k Key) {
	if d := r.doubts[app.Marks()]; d != nil {
		delete(d.words, k)
	}
	delete(r.lacked[app.Marks()], k)
}

// noteLacked keeps the mark from before the first source that has lacked a machine.
func (r *Region[A, R]) noteLacked(app A, k Key, mark claim.Position) {
	if r.lacked == nil {
		r.lacked = map[*Marks]map[Key]claim.Position{}
	}
	if r.lacked[app.Marks()] == nil {
		r.lacked[app.Marks()] = map[Key]claim.Position{}
	}
	if _, found := r.lacked[app.Marks()][k]; !found {
		r.lacked[app.Marks()][k] = mark
	}
}

// hasEnded reports whether the source has a machine that the reader has seen end.
func (d *doubts[A, R]) hasEnded(source Source) bool {
	for k, w := range d.words { // in any order
		if _, has := d.app.Get(k); w.present && !has && w.at.IsKnown() && isBehind(d.app, k, w, source) {
			return true
		}
	}
	return false
}

// IsSettled reports whether Review has nothing to do.
func (r *Region[A, R]) IsSettled() bool { return r.doubts == nil }

// HasDoubts reports whether the reader may have other machines of an app than its source.
func (r *Region[A, R]) HasDoubts(app A) bool {
	d := r.doubts[app.Marks()]
	return d != nil && len(d.words) > 0
}

// IsDoubted reports whether the source lacks the reader's version of a machine.
func (r *Region[A, R]) IsDoubted(app A, k Key) bool {
	d := r.doubts[app.Marks()]
	if d == nil {
		return false
	}
	_, found := d.words[k]
	return found
}

// AsOf returns the position at which the reader knows a machine. That is its worker's mark, unless a source
// has lacked the machine: it may have ended before the rows that have raised the mark since.
func (r *Region[A, R]) AsOf(app A, k Key) claim.Position {
	if at, found := r.lacked[app.Marks()][k]; found {
		return at
	}
	return app.Marks().Of(k.Worker)
}

// Points returns for each worker the position at which the reader knows all its machines of an app.
func (r *Region[A, R]) Points(app A) []*clusterv1.Point {
	if len(r.lacked[app.Marks()]) == 0 {
		return app.Marks().Points()
	}
	known := Marks{sorted: slices.Clone(app.Marks().sorted)}
	for k := range app.Keys() {
		if at := r.AsOf(app, k); at.Before(known.Of(k.Worker)) {
			known.find(k.Worker).at = at
		}
	}
	return known.Points()
}

// Drop must be called when the reader drops an app's store. ended says that the app has left the region.
func (r *Region[A, R]) Drop(app A, ended bool) {
	if ended {
		for k := range app.Keys() {
			app.Marks().spend(k.Worker)
		}
	}
	delete(r.doubts, app.Marks())
	delete(r.lacked, app.Marks())
	r.remember(app.Name(), *app.Marks())
}
