package alarm

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// MaxClockGap is how far a clock may be from those of the fleet. The nodes of a region compare
// their clocks more closely themselves.
const MaxClockGap = 5 * time.Second

// fleetClock is the time of most hosts. The observer's own clock may be the wrong one.
type fleetClock struct {
	ahead time.Duration // of the observer's clock
	now   time.Time
	tied  bool // as many hosts have another time, and no certificate says which is right

	// The span in which all certificates that are valid now stay valid, in Unix milliseconds.
	validFrom, validUntil int64
}

// vote is the clock of one host.
type vote struct {
	ahead    time.Duration // of the observer's clock
	doubtful bool          // by this clock, a certificate of the host itself is not valid
}

// fleetClockOf returns the median of the hosts' clocks.
func fleetClockOf(fleet Fleet) fleetClock {
	c := fleetClock{validUntil: math.MaxInt64}
	if votes := votesOf(fleet); len(votes) > 0 {
		slices.SortFunc(votes, func(a, b vote) int { return cmp.Compare(a.ahead, b.ahead) })
		low := votes[(len(votes)-1)/2]
		high := votes[len(votes)/2]
		c.ahead = likelier(low, high).ahead
		c.tied = low.doubtful == high.doubtful && high.ahead-low.ahead > MaxClockGap
	}
	c.now = fleet.Now.Add(c.ahead)
	for _, p := range fleet.Processes {
		if p.CertificateEnds > c.now.UnixMilli() {
			c.validUntil = min(c.validUntil, p.CertificateEnds)
		}
		if begins := p.Report.Facts.GetCertificate().GetNotBeforeUnixMs(); begins < c.now.UnixMilli() {
			c.validFrom = max(c.validFrom, begins)
		}
	}
	return c
}

// likelier breaks a tie: by the certificates, and else in favour of the observer.
func likelier(a, b vote) vote {
	if a.doubtful == b.doubtful && a.ahead.Abs() < b.ahead.Abs() || b.doubtful && !a.doubtful {
		return a
	}
	return b
}

// votesOf returns one vote for each host, however many roles it has. Edges have none, because any client
// can report as one.
func votesOf(fleet Fleet) (votes []vote) {
	hostByName := map[string]string{}
	for _, p := range fleet.Processes {
		if p.Role != RoleEdge {
			hostByName[p.Name] = cmp.Or(hostByName[p.Name], hostOf(p))
		}
	}
	index := map[string]int{}
	for _, p := range fleet.Processes {
		v, ok := voteOf(p, fleet.Now)
		if !ok {
			continue
		}
		host := cmp.Or(hostOf(p), p.id(""))
		if p.Role == RoleRouter { // it may not know its own address
			host = cmp.Or(hostOf(p), hostByName[p.Name], host)
		}
		if i, voted := index[host]; voted {
			votes[i].doubtful = votes[i].doubtful || v.doubtful
			continue
		}
		index[host] = len(votes)
		votes = append(votes, v)
	}
	return votes
}

// hostOf returns the IP address or name of a process's host, or "".
func hostOf(p Process) string {
	for _, address := range []string{p.Report.Facts.GetGossip().GetAddress(), p.Address} {
		host := address[:max(0, strings.LastIndex(address, ":"))]
		if host != "" && host != "0.0.0.0" && host != "[::]" {
			return host
		}
	}
	return ""
}

// voteOf returns the clock of a process. An observer whose clock has jumped ahead rejects everybody's
// certificate. So a silent process votes too, if its certificate has expired only by the observer's clock.
func voteOf(p Process, now time.Time) (_ vote, ok bool) {
	facts := p.Report.Facts
	if facts == nil || p.Role == RoleEdge {
		return vote{}, false
	}
	if p.Answers {
		state := certexpiry.Of(facts)
		return vote{p.Report.ClockAhead, state == certexpiry.Expired || state == certexpiry.Early}, true
	}
	own := time.UnixMilli(facts.GetClockUnixMs()).Add(p.Quiet) // Quiet is by the monotonic clock
	return vote{ahead: own.Sub(now)}, own.UnixMilli() < p.CertificateEnds && p.CertificateEnds < now.UnixMilli()
}

// gapOf returns how far the clock of a process is ahead of the fleet's, or zero if it is close or unknown.
func (c fleetClock) gapOf(p Process) time.Duration {
	gap := p.Report.ClockAhead - c.ahead
	if !p.Answers || p.Report.Facts == nil || gap.Abs() <= MaxClockGap {
		return 0
	}
	return gap
}

// rejectsValid reports whether the clock of a process is so wrong that it rejects a valid certificate.
func (c fleetClock) rejectsValid(p Process) bool {
	gap := c.gapOf(p)
	own := c.now.Add(gap).UnixMilli()
	return gap != 0 && (own > c.validUntil || own < c.validFrom)
}

// findingsOf returns the findings of a process, with its certificate judged by the fleet's clock.
func (c fleetClock) findingsOf(p Process) Findings {
	if c.gapOf(p) == 0 {
		return p.Report.Alarms
	}
	isAboutValidity := func(a Finding) bool { return a.Kind == Certificate || a.Kind == Renewal }
	facts := &clusterv1.Facts{ClockUnixMs: c.now.UnixMilli(), Certificate: p.Report.Facts.GetCertificate()}
	judged := slices.DeleteFunc(FindingsOf(facts), func(a Finding) bool { return !isAboutValidity(a) })
	return append(judged, slices.DeleteFunc(slices.Clone(p.Report.Alarms), isAboutValidity)...)
}

// addClocks adds an alarm for each process whose clock is far from the fleet's.
func (f *finder) addClocks() {
	for _, p := range f.Processes {
		gap := f.clock.gapOf(p)
		args := Args{"gap": gapText(gap.Abs()), "direction": "ahead of"}
		if gap < 0 {
			args["direction"] = "behind"
		}
		if f.clock.tied && p.Role != RoleEdge {
			args["tied"] = "half"
		}
		switch {
		case gap == 0:
		case f.clock.rejectsValid(p):
			f.add(alarmAt(p, ClockRejects, args), 0)
		case !f.has(p.id(string(ClockWrong))):
			f.add(alarmAt(p, ClockApart, args), 0)
		}
	}
}

// gapText rounds a large gap, so that the processes of one host share an alarm.
func gapText(gap time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case gap >= 2*day:
		return fmt.Sprintf("%d days", gap.Round(day)/day)
	case gap >= 5*time.Minute:
		return fmt.Sprintf("%d minutes", gap.Round(time.Minute)/time.Minute)
	}
	return gap.Round(time.Second).String()
}

// blameClocks makes what the nodes of a region say about their clocks follow the alarm that names the wrong one.
func (f *finder) blameClocks() {
	wrong := map[string][]int{} // by cluster
	for i, t := range f.out {
		if t.Cause == ClockApart || t.Cause == ClockRejects {
			wrong[t.cluster()] = append(wrong[t.cluster()], i)
		}
	}
	for i, t := range f.out {
		switch t.Cause {
		case ClocksDiffer:
			f.followAny(i, wrong[t.cluster()])
		case ClockWrong:
			f.follow(i, t.place()+string(ClockApart))
		}
	}
}
