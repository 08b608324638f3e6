package alarm

import (
	"slices"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Finding is a problem that a process reports about itself.
type Finding struct {
	Cause Cause // empty if the table lacks it
	Args  Args
	Kind  Kind
	Text  string // what is wrong, and the remedy
}

// NewFinding returns the finding of a cause. It panics if the table has no such row.
func NewFinding(cause Cause, args Args) Finding {
	r, ok := rowOf(cause)
	if !ok {
		panic("alarm: no row for " + cause)
	}
	return Finding{Cause: cause, Args: args, Kind: r.Kind, Text: paragraph(args.sentences(r.Text), args.steps(r.Steps))}
}

// Findings are the findings of one process.
type Findings []Finding

// Raise appends the finding of a cause.
func (fs *Findings) Raise(cause Cause, args Args) { *fs = append(*fs, NewFinding(cause, args)) }

// Add appends findings of one kind, one per text. Empty texts are skipped.
func (fs *Findings) Add(kind Kind, texts ...string) {
	for _, text := range texts {
		if text != "" {
			*fs = append(*fs, Finding{Kind: kind, Text: text})
		}
	}
}

// Texts returns the text of each finding.
func (fs Findings) Texts() []string {
	out := make([]string, len(fs))
	for i, one := range fs {
		out[i] = one.Text
	}
	return out
}

// Kinds returns the kind of each finding.
func (fs Findings) Kinds() []string {
	out := make([]string, len(fs))
	for i, one := range fs {
		out[i] = string(one.Kind)
	}
	return out
}

// Proto returns the findings as the facts of a process carry them.
func (fs Findings) Proto() []*clusterv1.Alarm {
	out := make([]*clusterv1.Alarm, len(fs))
	for i, one := range fs {
		out[i] = &clusterv1.Alarm{Cause: string(one.Cause), Args: one.Args, Kind: string(one.Kind), Text: one.Text}
	}
	return out
}

// FindingsFromProto reads the findings in the facts of a process. A finding keeps only its text if
// the table lacks its cause, or if only an observer can find that.
func FindingsFromProto(all []*clusterv1.Alarm) (out Findings) {
	for _, a := range all[:min(len(all), MaxFindings)] {
		cause := Cause(a.GetCause())
		if slices.ContainsFunc(findingRows, func(r Row) bool { return r.Cause == cause }) {
			out.Raise(cause, a.GetArgs())
		} else {
			out = append(out, ParseFindings([]string{a.GetText()}, []string{a.GetKind()})...)
		}
	}
	return out
}

// ParseFindings reads the findings of a process that sends no facts: texts and kinds in two lists.
// Unknown kinds become Other.
func ParseFindings(texts, kinds []string) (out Findings) {
	for i, text := range texts[:min(len(texts), MaxFindings)] {
		kind := Other
		if len(kinds) == len(texts) && Kind(kinds[i]).isKnown() {
			kind = Kind(kinds[i])
		}
		out.Add(kind, text)
	}
	return out
}
