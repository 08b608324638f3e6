package template

import (
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// warnOfEditFor is how long an undone edit stays a warning. Programs such as certbot also edit at night.
const warnOfEditFor = 24 * time.Hour

// wasEdited reports whether a change finds a file that somebody else has changed or removed. An unfinished
// change has replaced that file already.
func (t *target) wasEdited(c *change) bool {
	return t.taken != 0 && !c.unfinished && xxh3.Hash(c.old) != t.taken
}

func (t *target) noteUndoneEdit(now time.Time) {
	t.editUndoneAt.Store(&now)
	t.cfg.Logger.Warn("somebody edited a generated file, and the edge has undone that edit", "to", t.To, "from", t.From)
}

// Warnings names the files in which an edit was undone lately.
func (r *Renderer) Warnings(now time.Time) (out alarm.Findings) {
	for _, t := range r.targets {
		if at := t.editUndoneAt.Load(); at != nil && now.Sub(*at) < warnOfEditFor {
			out.Raise(alarm.EditUndone, alarm.Args{"file": t.To, "template": t.From, "time": at.UTC().Format(time.RFC3339)})
		}
	}
	return out
}
