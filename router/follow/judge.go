package follow

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// judgeRow applies a source's version of a machine, and reports whether it has. Otherwise it applies only
// what takes traffic away.
func judgeRow[A App[R], R Row](app A, k Key, w word[R], source Source) bool {
	marks := app.Marks()
	if !isBehind(app, k, w, source) {
		marks.raise(k.Worker, w.at)
		app.Set(k, w.row)
		return true
	}
	if source.isTrusted() && w.row.Confirmed() { // a worker that is down cannot correct a write that was lost
		marks.set(k.Worker, w.at)
		app.Set(k, w.row)
		return true
	}
	ours, has := app.Get(k)
	if !has || ours == w.row {
		return has
	}
	standing := w.row.Standing()
	hasMoved := !slices.Equal(ours.Addresses(), w.row.Addresses()) || !slices.Equal(ours.Sockets(), w.row.Sockets())
	switch {
	case standing == Displaced, !hasMoved && Idle < standing && standing < ours.Standing():
		app.Set(k, w.row)
	case hasMoved && (source.isTrusted() || mayKnowMore(k, source)):
		app.Remove(k, false)
	}
	return false
}

// isBehind reports whether the reader knows something later about a machine than a source does.
func isBehind[A App[R], R Row](app A, k Key, w word[R], source Source) bool {
	m := app.Marks().find(k.Worker)
	at := w.at.Later(source.Positions[k.Worker])
	switch {
	case m == nil:
		return false
	case at != m.at:
		return at.Before(m.at)
	case m.spent && w.inList && !source.Ready:
		return true
	}
	// A displacement is no write of the worker, so the position does not say whether the source has seen it.
	ours, has := app.Get(k)
	return has && ours != w.row && at.IsKnown() && ours.Standing() == Displaced && w.row.Standing() != Displaced
}

// mayKnowMore reports whether a source that seems to be behind may have seen later writes of a worker. A
// router gives only the position of an app's last change, and misses a machine that moves and moves back.
func mayKnowMore(k Key, source Source) bool {
	return source.Ready && !source.lags && !source.Positions[k.Worker].IsKnown()
}

// judgeAbsence removes a machine that a source lacks, and reports whether it has.
func judgeAbsence[A App[R], R Row](app A, k Key, mark claim.Position, source Source) bool {
	marks := app.Marks()
	at := source.Positions[k.Worker]
	hasCaughtUp := at.IsKnown() && !at.Before(mark)
	switch {
	case source.isTrusted(), mayKnowMore(k, source):
	case source.Ready && hasCaughtUp:
	case hasCaughtUp && at.Boot == mark.Boot && !source.Withholds: // a later boot may have begun on an empty disk
	default:
		return false
	}
	marks.raise(k.Worker, at)
	marks.spend(k.Worker)
	app.Remove(k, true)
	return true
}
