package trouble

import (
	"slices"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Alarm is a trouble that a process finds itself.
type Alarm struct {
	Cause Cause // empty if it comes from a release with another table
	Args  Args
	Kind  Kind
	Text  string // what is wrong, and the remedy
}

// NewAlarm returns the alarm of a cause. It panics if the table has no such row.
func NewAlarm(cause Cause, args Args) Alarm {
	r, ok := rowOf(cause)
	if !ok {
		panic("trouble: no row for " + cause)
	}
	return Alarm{Cause: cause, Args: args, Kind: r.Kind, Text: paragraph(args.sentences(r.Text), args.steps(r.Steps))}
}

// Alarms are the alarms of one process.
type Alarms []Alarm

// Raise appends the alarm of a cause.
func (a *Alarms) Raise(cause Cause, args Args) { *a = append(*a, NewAlarm(cause, args)) }

// Add appends alarms of one kind, one per text. Empty texts are skipped.
func (a *Alarms) Add(kind Kind, texts ...string) {
	for _, text := range texts {
		if text != "" {
			*a = append(*a, Alarm{Kind: kind, Text: text})
		}
	}
}

// Texts returns the text of each alarm.
func (a Alarms) Texts() []string {
	out := make([]string, len(a))
	for i, one := range a {
		out[i] = one.Text
	}
	return out
}

// Kinds returns the kind of each alarm.
func (a Alarms) Kinds() []string {
	out := make([]string, len(a))
	for i, one := range a {
		out[i] = string(one.Kind)
	}
	return out
}

// Proto returns the alarms as the facts of a process carry them.
func (a Alarms) Proto() []*clusterv1.Alarm {
	out := make([]*clusterv1.Alarm, len(a))
	for i, one := range a {
		out[i] = &clusterv1.Alarm{Cause: string(one.Cause), Args: one.Args, Kind: string(one.Kind), Text: one.Text}
	}
	return out
}

// AlarmsFromProto reads the alarms in the facts of a process. An alarm keeps only its text if
// the table lacks its cause, or if only an observer can find that.
func AlarmsFromProto(all []*clusterv1.Alarm) (out Alarms) {
	for _, a := range all[:min(len(all), MaxAlarms)] {
		cause := Cause(a.GetCause())
		if slices.ContainsFunc(alarmRows, func(r Row) bool { return r.Cause == cause }) {
			out.Raise(cause, a.GetArgs())
		} else {
			out = append(out, ParseAlarms([]string{a.GetText()}, []string{a.GetKind()})...)
		}
	}
	return out
}

// ParseAlarms reads the alarms of a process that sends no facts: texts and kinds in two lists.
// Unknown kinds become Other.
func ParseAlarms(texts, kinds []string) (out Alarms) {
	for i, text := range texts[:min(len(texts), MaxAlarms)] {
		kind := Other
		if len(kinds) == len(texts) && Kind(kinds[i]).isKnown() {
			kind = Kind(kinds[i])
		}
		out.Add(kind, text)
	}
	return out
}
