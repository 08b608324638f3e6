package compose

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
)

const noteLabel = "firebreak-deploy.note"

// Note says how far the replacement of a service's containers has come. It is the label of an empty volume,
// which Docker writes at once and durably. It holds no secret.
type Note struct {
	Service string
	Old     []string // ids of the containers that ran before; all others are new
	Drained []string // names of the old ones that somebody else had drained
	Kept    string   // the name of the kept release that stays; empty for none
	Stage   Stage
}

// Stage is how far a replacement has come.
type Stage int

// The stages.
const (
	Begun     Stage = iota
	Prepared        // the old release is kept, and the new containers may have started
	Committed       // the old containers may have been told to stop
)

func (p *Project) noteName(service string, stage Stage) string {
	return fmt.Sprintf("firebreak-deploy.%s.%s.%d", p.Name, service, stage)
}

// WriteNote stores a note. It hides those of earlier stages.
func (p *Project) WriteNote(ctx context.Context, n Note) error {
	text, _ := json.Marshal(n) // cannot fail for these types
	return p.do(ctx, "volume", "create", "--label", noteLabel+"="+p.Name, "--label", noteLabel+".json="+string(text), p.noteName(n.Service, n.Stage))
}

// DropNote removes a service's notes. The latest goes last.
func (p *Project) DropNote(ctx context.Context, service string) error {
	return p.do(ctx, "volume", "rm", "--force", p.noteName(service, Begun), p.noteName(service, Prepared), p.noteName(service, Committed))
}

// Notes returns the latest note of each service whose replacement has not ended.
func (p *Project) Notes(ctx context.Context) (notes []Note, err error) {
	volumes, err := inspect[resource](ctx, p, "volume", "--filter", "label="+noteLabel+"="+p.Name)
	for _, v := range volumes {
		var n Note
		if err := json.Unmarshal([]byte(v.Labels[noteLabel+".json"]), &n); err != nil {
			return nil, fmt.Errorf("read the note of an earlier deploy: %w: remove it with 'docker volume rm %s'", err, v.Name)
		}
		switch i := slices.IndexFunc(notes, func(other Note) bool { return other.Service == n.Service }); {
		case i < 0:
			notes = append(notes, n)
		case n.Stage > notes[i].Stage:
			notes[i] = n
		}
	}
	return notes, err
}
