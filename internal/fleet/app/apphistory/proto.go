package apphistory

import (
	"errors"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxMS is a time in the year 6400. Browsers cannot format much later ones.
const maxMS = 1 << 47

// MaxMessage limits a gateway's answer, in bytes. It applies before decoding, which can take a hundred
// times as much memory.
const MaxMessage = 256 << 10

// Check returns an error if a record is over its limits, or not sorted.
func (r Record) Check() error {
	valid := len(r.Samples) <= MaxSamples && len(r.Spans) <= MaxSpans && r.ThinnedUntilMS < maxMS
	var last int64
	for _, s := range r.Samples {
		valid = valid && last < s.AtMS && s.AtMS < maxMS && max(len(s.Cause), len(s.Image)) <= MaxText
		last = s.AtMS
	}
	last = 0
	for _, s := range r.Spans {
		valid = valid && last <= s.FromMS && s.FromMS <= s.ToMS && s.ToMS < maxMS
		last = s.ToMS
	}
	if !valid {
		return errors.New("an app's history is over its limits, or not sorted by time")
	}
	return nil
}

// Proto returns the record as a gateway sends it, without the coverage.
func (r Record) Proto() *regionv1.GetAppHistoryResponse {
	out := &regionv1.GetAppHistoryResponse{ThinnedUntilUnixMs: r.ThinnedUntilMS}
	for _, s := range r.Samples {
		out.Samples = append(out.Samples, &regionv1.AppSample{
			AtUnixMs: s.AtMS, Healthy: s.Healthy, All: s.All, Failed: s.Failed, Cause: s.Cause, Image: s.Image,
		})
	}
	for _, s := range r.Spans {
		out.Spans = append(out.Spans, &regionv1.RecordedSpan{FromUnixMs: s.FromMS, ToUnixMs: s.ToMS, Alone: s.Alone, Open: s.Open})
	}
	return out
}

// FromProto reads a gateway's answer, and checks it.
func FromProto(m *regionv1.GetAppHistoryResponse) (Record, error) {
	r := Record{ThinnedUntilMS: m.GetThinnedUntilUnixMs()}
	for _, s := range m.GetSamples() {
		state := State{Healthy: s.GetHealthy(), All: s.GetAll(), Failed: s.GetFailed(), Cause: s.GetCause()}
		r.Samples = append(r.Samples, Sample{AtMS: s.GetAtUnixMs(), State: state, Image: s.GetImage()})
	}
	for _, s := range m.GetSpans() {
		r.Spans = append(r.Spans, Span{FromMS: s.GetFromUnixMs(), ToMS: s.GetToUnixMs(), Alone: s.GetAlone(), Open: s.GetOpen()})
	}
	return r, r.Check()
}
