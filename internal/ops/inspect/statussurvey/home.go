package statussurvey

import (
	"cmp"
	"slices"
)

// Advice returns the risks in the settings of the edges and nodes that answer. They are no problems, so
// status prints them as notices.
func (s Survey) Advice() (all []Warning) {
	localities := map[string]string{}
	for _, p := range s.Processes {
		for _, r := range p.Regions {
			localities[r.Region] = cmp.Or(localities[r.Region], r.Locality)
		}
	}
	for _, p := range s.Processes {
		if p.Settings == nil || !p.Answers {
			continue
		}
		for _, text := range p.Settings.Warnings(localities) {
			i := slices.IndexFunc(all, func(w Warning) bool { return w.Text == text })
			if i < 0 {
				i = len(all)
				all = append(all, Warning{Text: text})
			}
			all[i].Edges = append(all[i].Edges, p.Name)
		}
	}
	all = append(all, s.guessWarnings()...)
	return append(all, s.localityWarnings(localities)...)
}
