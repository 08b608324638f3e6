package alarm

import "slices"

// New returns the alarm of a cause at some places. It panics if the table has no such row.
func New(cause Cause, where []string, args Args) Alarm {
	r, ok := rowOf(cause)
	if !ok {
		panic("alarm: no row for " + cause)
	}
	t := Alarm{Kind: r.Kind, Cause: cause, Severity: r.Severity, Where: where, Args: args, Text: args.sentences(r.Text)}
	t.Title = t.title()
	t.setSteps(args.steps(r.Steps))
	return t
}

// title returns the heading, and what the alarm is about: by default, its places.
func (a Alarm) title() string {
	about := JoinNames(a.Where)
	if template := rows[a.Cause].About; template != "" {
		args := Args{"where": about, "region": a.Args["region"], "route": a.Args["route"], "apps": Abbreviate(a.Apps())}
		if text, ok := args.fill(template); ok {
			about = text
		}
	}
	return a.Heading() + ": " + about
}

// setSteps sets the remedy, and the fields that repeat it as text.
func (a *Alarm) setSteps(steps []Step) {
	a.Steps, a.What, a.Commands, a.Danger = steps, paragraph(a.Text, steps), []string{}, ""
	for _, s := range steps {
		if len(s.Command) > 0 && !s.Destroys {
			a.Commands = append(a.Commands, s.Line())
		}
	}
	if i := slices.IndexFunc(steps, func(s Step) bool { return s.Destroys }); i >= 0 {
		a.Danger = paragraph("", steps[i:])
	}
}
