package alarm

import "fmt"

const (
	maxAlike   = 3  // more lines of one cause become one
	maxEffects = 50 // of one line; the most severe are kept
)

// Lines arranges the result of Find for a person: the roots with their effects, the worst
// first. Alarms that say the same of several places are one line.
func Lines(all []Alarm) []Alarm {
	effects := map[string][]Alarm{}
	var roots []Alarm
	for _, t := range foldOverdue(all) {
		if t.Follows == "" {
			roots = append(roots, t)
		} else {
			effects[t.Follows] = append(effects[t.Follows], t)
		}
	}
	for i := range roots {
		roots[i].Effects = effects[roots[i].ID]
	}
	lines := foldAlike(mergeEqual(roots))
	for i := range lines {
		t := &lines[i]
		t.Effects = worstFirst(mergeEqual(t.Effects))
		t.Effects = t.Effects[:min(len(t.Effects), maxEffects)]
		for j, e := range t.Effects {
			t.Effects[j].Follows = t.ID
			if e.Severity.rank() < t.Severity.rank() && t.Kind != RouterStarved {
				t.Severity = e.Severity
			}
		}
	}
	return append([]Alarm{}, worstFirst(lines)...)
}

// groups returns the alarms grouped by a key, in the order of each group's first.
func groups(all []Alarm, key func(Alarm) string) (out [][]Alarm) {
	index := map[string]int{}
	for _, t := range all {
		i, ok := index[key(t)]
		if !ok {
			i, out = len(out), append(out, nil)
			index[key(t)] = i
		}
		out[i] = append(out[i], t)
	}
	return out
}

// mergeEqual makes one alarm of those with the same text and steps. A step for the host of
// the alarm's own place does not tell them apart: it names the first place, and then the next.
func mergeEqual(all []Alarm) (out []Alarm) {
	key := func(t Alarm) string {
		text := string(t.Kind) + t.What
		for _, s := range t.Steps {
			if s.Host != t.Args["place"] {
				text += s.Host
			}
		}
		return text
	}
	for _, group := range groups(all, key) {
		out = append(out, join(group))
	}
	return out
}

// foldAlike makes one alarm of many that have one cause in one cluster; for notices, in the whole
// fleet. It has the text of the first, and the others as its effects.
func foldAlike(all []Alarm) (out []Alarm) {
	key := func(t Alarm) string {
		if t.Severity == Notice {
			return string(t.Kind) + string(t.Cause)
		}
		return string(t.Kind) + string(t.Cause) + t.cluster()
	}
	for _, group := range groups(all, key) {
		if len(group) <= maxAlike {
			out = append(out, group...)
			continue
		}
		line := join(group)
		line.Text = "At " + JoinNames(group[0].Where) + ": " + line.Text
		line.setSteps(line.Steps)
		if line.row().About != "" {
			line.Title = fmt.Sprintf("%s, and %d more", group[0].Title, len(group)-1)
		}
		for _, t := range group[1:] {
			t.Effects = nil
			line.Effects = append(line.Effects, t)
		}
		out = append(out, line)
	}
	return out
}

// join returns the first alarm, with the places and effects of all, and the earliest begin.
func join(group []Alarm) Alarm {
	line := group[0]
	if len(group) == 1 {
		return line
	}
	line.Where, line.Effects = nil, nil
	listed := map[string]bool{}
	for _, t := range group {
		for _, place := range t.Where {
			if !listed[place] {
				listed[place], line.Where = true, append(line.Where, place)
			}
		}
		line.Effects = append(line.Effects, t.Effects...)
		line.SinceMS, line.AgeMS, line.Stale = min(line.SinceMS, t.SinceMS), max(line.AgeMS, t.AgeMS), line.Stale && t.Stale
	}
	line.Title = line.title()
	return line
}

// Heading returns an alarm's title without its places.
func (a Alarm) Heading() string {
	if r, ok := rowOf(a.Cause); ok {
		return r.Title
	}
	return "Alarm of kind " + string(a.Kind)
}
