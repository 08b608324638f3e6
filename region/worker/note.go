package worker

import (
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxNotes limits the notes of each kind from one source.
const maxNotes = 100

// notesOf returns the notes in a list, at most one of each kind for an app. A note is what a source says
// about an app. Unlike a Problem, it raises no alarm.
func notesOf(list []Machine) (notes []*regionv1.SourceNote) {
	apps := map[regionv1.SourceNoteKind][]string{}
	add := func(kind regionv1.SourceNoteKind, app, text string) {
		if len(apps[kind]) < maxNotes && !slices.Contains(apps[kind], app) {
			apps[kind] = append(apps[kind], app)
			notes = append(notes, &regionv1.SourceNote{Kind: kind, App: app, Text: printable.Clip(text, maxDetail)})
		}
	}
	for i := range list {
		switch m := &list[i]; {
		case errors.Is(m.Err, ErrNoMachines):
			add(regionv1.SourceNoteKind_SOURCE_NOTE_KIND_NO_MACHINES, m.App, m.Result)
		case m.Err == nil && m.Guess != "":
			add(regionv1.SourceNoteKind_SOURCE_NOTE_KIND_GUESSED_PORT, m.App, m.Guess)
		}
	}
	return notes
}

// notes returns the notes of the sources that answer.
func (h *host) notes() (all []*regionv1.SourceNote) {
	for _, s := range h.sources {
		if s.err == nil {
			all = append(all, s.notes...)
		}
	}
	return all
}

func sameNote(a, b *regionv1.SourceNote) bool {
	return a.Kind == b.Kind && a.App == b.App && a.Text == b.Text
}
