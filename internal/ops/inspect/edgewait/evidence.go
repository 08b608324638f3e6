package edgewait

import (
	"math"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
)

// The rule for "clearly worse". All four limits must be reached.
const (
	// minOdds is the likelihood ratio at which chance is ruled out. If both groups fail alike, each ratio ever gets
	// there with a probability of at most 1/minOdds, however often we look (Ville's inequality). There are two.
	minOdds = 800

	minErrors        = 5
	minFailingSlices = 2    // one burst, as at a cold start, is not enough
	minExcess        = 0.02 // of the requests, beyond what the peers' rate explains
)

const (
	suspectOdds = 4  // from here on, the last step waits for more requests
	minCompared = 20 // requests that the new machines must have had beside their peers, to count as good
)

// oddsRatios are the hypotheses: how much likelier an error is at a new machine. The first finds a release that is
// somewhat worse than a flawed one. The second needs few requests for one that is broken.
var oddsRatios = [...]float64{4, 50}

// Counts are tries at machines, and the errors among them.
type Counts = requestcount.Counts

// slice is what the new machines and their peers have answered in the same time.
type slice struct{ own, peers Counts }

func (s *slice) add(more slice) {
	s.own = s.own.Plus(more.own)
	s.peers = s.peers.Plus(more.peers)
}

// evidence weighs whether new machines fail more often than their peers. It compares only within a slice. So a
// fault of both, such as that of a database, proves nothing, even if the shares change meanwhile.
type evidence struct {
	total slice
	open  slice // the seconds since the last slice in which both groups had a request

	// Of the closed slices.
	compared      Counts  // of the new machines
	explained     float64 // the errors that they would have had at their peers' rate
	failingSlices int
	logOdds       [len(oddsRatios)]float64
}

// add takes the counts of about one second.
func (e *evidence) add(second slice) {
	e.total.add(second)
	e.open.add(second)
	s := e.open
	if s.own.Requests == 0 || s.peers.Requests == 0 {
		return
	}
	e.open = slice{}
	e.compared = e.compared.Plus(s.own)
	e.explained += float64(s.own.Requests) * float64(s.peers.Errors) / float64(s.peers.Requests)
	if s.own.Errors > 0 {
		e.failingSlices++
	}
	for i, ratio := range oddsRatios {
		e.logOdds[i] += s.logLikelihoodRatio(ratio)
	}
}

// logLikelihoodRatio compares two explanations of how a slice's errors divide between the groups: an odds ratio,
// and chance. So it compares Fisher's noncentral hypergeometric distribution with the central one.
func (s slice) logLikelihoodRatio(oddsRatio float64) float64 {
	errors := s.own.Errors + s.peers.Errors
	chance := math.Inf(-1)
	biased := math.Inf(-1)
	for own := errors - min(errors, s.peers.Requests); own <= min(errors, s.own.Requests); own++ {
		ways := logChoose(s.own.Requests, own) + logChoose(s.peers.Requests, errors-own)
		chance = logSum(chance, ways)
		biased = logSum(biased, ways+float64(own)*math.Log(oddsRatio))
	}
	return float64(s.own.Errors)*math.Log(oddsRatio) + chance - biased
}

func logChoose(n, k uint64) float64 {
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}

func logFactorial(n uint64) float64 {
	out, _ := math.Lgamma(float64(n) + 1)
	return out
}

// logSum returns the logarithm of the sum of two numbers, given their logarithms.
func logSum(a, b float64) float64 {
	return max(a, b) + math.Log1p(math.Exp(-math.Abs(a-b)))
}

// exceeds reports whether the new machines have notably more errors, and the odds against chance reach a limit.
func (e *evidence) exceeds(odds float64) bool {
	excess := float64(e.compared.Errors) - e.explained
	return excess >= minExcess*float64(e.compared.Requests) && max(e.logOdds[0], e.logOdds[1]) >= math.Log(odds)
}

func (e *evidence) outcome() Outcome {
	mostFail := 2*e.compared.Errors > e.compared.Requests
	switch {
	case e.exceeds(minOdds) && e.compared.Errors >= minErrors && e.failingSlices >= minFailingSlices:
		return Worse
	case e.compared.Requests < minCompared || e.exceeds(suspectOdds) || mostFail:
		return Unknown
	}
	return Good
}
