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

	// The kept release that counts once the replacement is undone, and once it is finished. Empty means none.
	KeptBefore, KeptAfter string

	Committed bool // the old containers may have been told to stop
}

func (p *Project) noteName(service string, committed bool) string {
	if committed {
		return "firebreak-deploy." + p.Name + "." + service + ".committed"
	}
	return "firebreak-deploy." + p.Name + "." + service + ".begun"
}

// WriteNote stores a note. A committed one hides the one before it.
func (p *Project) WriteNote(ctx context.Context, n Note) error {
	text, _ := json.Marshal(n) // cannot fail for these types
	return p.do(ctx, "volume", "create", "--label", noteLabel+"="+p.Name, "--label", noteLabel+".json="+string(text), p.noteName(n.Service, n.Committed))
}

// DropNote removes a service's notes. The committed one goes last.
func (p *Project) DropNote(ctx context.Context, service string) error {
	return p.do(ctx, "volume", "rm", "--force", p.noteName(service, false), p.noteName(service, true))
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
		case n.Committed:
			notes[i] = n
		}
	}
	return notes, err
}
