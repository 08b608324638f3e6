package edgewait

import (
	"errors"
	"fmt"
)

// ErrWorse says that the new machines are clearly worse than the app's others.
var ErrWorse = errors.New("the new machines are clearly worse than the old ones")

// Outcome is what the counts show.
type Outcome string

// The outcomes.
const (
	Worse   Outcome = "worse"
	Good    Outcome = "good"    // they have had enough requests beside the old machines, and are not worse
	Unknown Outcome = "unknown" // too few requests, no old machine, or most requests fail at both
)

// Verdict compares new machines with the app's other machines in the region.
type Verdict struct {
	Outcome   Outcome  `json:"outcome"`
	New       Counts   `json:"new"`
	Old       Counts   `json:"old"`
	Uncounted []Reason `json:"uncounted"` // the edges whose requests are missing
}

// String returns the verdict as a sentence without its full stop.
func (v Verdict) String() string {
	counts := fmt.Sprintf("%d of %d requests failed at the new machines, and %d of %d at the old ones",
		v.New.Errors, v.New.Requests, v.Old.Errors, v.Old.Requests)
	switch {
	case v.Outcome == Worse && v.New.Requests == 0:
		return fmt.Sprintf("the release hangs: the new machines have finished no request in %.0f s, and the old ones %d",
			holdFor.Seconds(), v.Old.Requests)
	case v.Outcome == Worse:
		return "the release is worse: " + counts
	case v.Outcome == Good:
		return "the release is no worse: " + counts
	case v.New.Requests+v.Old.Requests == 0:
		return "the release could not be judged: no edge has counted a request"
	}
	return "the release could not be judged: " + counts
}
