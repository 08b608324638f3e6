package apphistory

import (
	"cmp"
	"math"
	"slices"
)

// Interval is the time from FromMS up to ToMS.
type Interval struct {
	FromMS int64 `json:"from_unix_ms"`
	ToMS   int64 `json:"to_unix_ms"`
}

// Period is a time in which an app had one state.
type Period struct {
	Interval
	State
	Image string `json:"image,omitempty" doc:"the image whose deploy began with this period"`
}

// Course is the history of an app in one region.
type Course struct {
	Periods        []Period   `json:"periods" doc:"oldest first, by the gateways' clocks; the first may begin before the time that was asked for"`
	Gaps           []Interval `json:"gaps" doc:"times that none of the answering gateways has recorded"`
	ThinnedUntilMS int64      `json:"thinned_until_unix_ms,omitempty" doc:"changes up to this time may be missing, because there were too many"`
}

// Combine makes one course of the records of a region's gateways. The record that covers most of the
// asked time counts, and the others fill its gaps. What a gateway saw while it was alone counts last.
func Combine(records []Record, asked Interval) Course {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b Record) int { return cmp.Compare(a.missedMS(asked), b.missedMS(asked)) })
	out := Course{Gaps: []Interval{asked}}
	unfilled := []Interval{{0, math.MaxInt64}}
	for _, alone := range []bool{false, true} {
		for _, r := range records {
			for _, span := range r.Spans {
				if span.Alone != alone {
					continue
				}
				seen := span.interval()
				out.Gaps = subtract(out.Gaps, seen)
				if len(r.Samples) == 0 {
					continue
				}
				for _, hole := range unfilled {
					out.Periods = append(out.Periods, r.periods(hole.overlap(Interval{span.FromMS, span.ToMS}))...)
				}
				seen.FromMS = max(seen.FromMS, r.Samples[0].AtMS)
				unfilled = subtract(unfilled, seen)
			}
			if r.ThinnedUntilMS >= asked.FromMS {
				out.ThinnedUntilMS = max(out.ThinnedUntilMS, r.ThinnedUntilMS)
			}
		}
	}
	out.Periods = joinEqual(out.Periods)
	return out
}

// interval returns the time that a span accounts for. An open span has no end, so that a gateway
// whose clock is ahead does not repeat the latest changes.
func (s Span) interval() Interval {
	if s.Open {
		return Interval{s.FromMS, math.MaxInt64}
	}
	return Interval{s.FromMS, s.ToMS}
}

func (r Record) missedMS(asked Interval) int64 {
	missed := asked.length()
	for _, span := range r.Spans {
		missed -= span.interval().overlap(asked).length()
	}
	return missed
}

func (r Record) periods(within Interval) (out []Period) {
	if within.length() == 0 {
		return nil
	}
	for i, s := range r.Samples {
		holds := Interval{s.AtMS, math.MaxInt64}
		if i+1 < len(r.Samples) {
			holds.ToMS = r.Samples[i+1].AtMS
		}
		p := Period{Interval: holds.overlap(within), State: s.State}
		if p.FromMS == s.AtMS {
			p.Image = s.Image
		}
		if p.length() > 0 {
			out = append(out, p)
		}
	}
	return out
}

// joinEqual sorts periods, and joins those that only a change of the gateway separates.
func joinEqual(periods []Period) []Period {
	slices.SortFunc(periods, func(a, b Period) int { return cmp.Compare(a.FromMS, b.FromMS) })
	out := []Period{}
	for _, p := range periods {
		if last := len(out) - 1; last >= 0 && out[last].ToMS == p.FromMS && out[last].State == p.State && p.Image == "" {
			out[last].ToMS = p.ToMS
		} else {
			out = append(out, p)
		}
	}
	return out
}

func (i Interval) length() int64 { return max(0, i.ToMS-i.FromMS) }

func (i Interval) overlap(other Interval) Interval {
	return Interval{max(i.FromMS, other.FromMS), min(i.ToMS, other.ToMS)}
}

// subtract returns the parts of intervals that lie outside cut.
func subtract(intervals []Interval, cut Interval) []Interval {
	if cut.length() == 0 {
		return intervals
	}
	out := []Interval{}
	for _, i := range intervals {
		for _, part := range []Interval{{i.FromMS, min(i.ToMS, cut.FromMS)}, {max(i.FromMS, cut.ToMS), i.ToMS}} {
			if part.length() > 0 {
				out = append(out, part)
			}
		}
	}
	return out
}
