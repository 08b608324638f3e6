package machineadmin

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// WhyRestored is the reason why a machine with the trait Restored gets no traffic from new proxies.
const WhyRestored = "it is restored, and nobody has confirmed it since; only proxies that had it keep it"

// WhyUnconfirmed is the reason why a machine with the trait Unconfirmed is tried after the others.
const WhyUnconfirmed = "its source has not confirmed it for a minute"

// redirectSuffix ends the result of an HTTP check that passed with a redirect.
const redirectSuffix = ", a redirect"

// The reasons in WhyNot that the traits of a machine can make more precise.
const (
	whyStopping = "its state is stopping"
	whyFailing  = "its health is failing"
)

// Idle returns the first reason why a machine that a node has sent gets no traffic, or gets it only
// as a last resort. It is empty if there is none.
func (m Machine) Idle() string {
	switch {
	case m.Drained:
		return machine.WhyDrained
	case m.IsRestored():
		return WhyRestored
	case m.Routable && m.Weightless():
		return WhyWeightless
	case m.Routable && m.Expired:
		return "its host has expired"
	case m.Routable:
		return ""
	case len(m.WhyNot) == 0 || m.WhyNot[0] == "":
		return "its region reports it as not routable, but gives no reason"
	}
	return m.precise(m.WhyNot[0])
}

// precise returns a reason of WhyNot with what the machine's traits add to it.
func (m Machine) precise(why string) string {
	const refuses = ", and it refuses to be a last resort"
	switch {
	case why == whyFailing && trait.Of(string(m.Metadata)).PortClosed:
		return why + ", and its port has closed, so another program may have it"
	case why == whyFailing && m.refusesLastResort() && !m.Terminating:
		return why + refuses
	case why != whyStopping:
		return why
	case m.StoppedWithHost():
		return m.Result
	case m.Asleep:
		return "it is asleep"
	case m.Terminating && m.refusesLastResort():
		return "it has been told to stop" + refuses
	case m.Terminating && !m.Drained && m.Current:
		return "it has been told to stop, and is only a last resort while it passes its check"
	}
	return why
}

func (m Machine) refusesLastResort() bool { return m.LastResort != nil && !*m.LastResort }

// isLastResort reports whether a started machine gets traffic only while its app has no healthy one.
func (m Machine) isLastResort() bool {
	demoted := m.FailsChecks() && len(m.WhyNot) == 1 || m.Routable && m.Expired
	return demoted && !m.refusesLastResort() && !m.Weightless() && !m.Drained
}

// FailsChecks reports whether failing checks are the first reason why the machine is not routable.
func (m Machine) FailsChecks() bool {
	return !m.Routable && len(m.WhyNot) > 0 && m.WhyNot[0] == whyFailing
}

// StoppedWithHost reports whether Result says that the machine's host has rebooted or is shutting down.
// It is then no result of a check.
func (m Machine) StoppedWithHost() bool {
	return m.State == "stopping" && trait.Of(string(m.Metadata)).HasLostItsBoot()
}

// PassesByRedirect reports whether the machine's HTTP check passes only because redirects count.
func (m Machine) PassesByRedirect() bool {
	return m.Health == "passing" && strings.HasSuffix(m.Result, redirectSuffix)
}

// Marks returns everything unusual about the machine as one text.
func (m Machine) Marks() string {
	if m.Derived == nil {
		return ""
	}
	var out []string
	for _, mark := range []struct {
		on   bool
		word string
	}{
		{m.Drained, "drained"}, {m.Draining, "draining"}, {m.Suspect && !m.Draining, "suspect"}, {m.Contested, "contested"},
		{m.Unwritable, evidence.WhyUnwritable},
		{m.Expired, "host expired"}, {m.Unconfirmed, "unconfirmed"}, {m.IsRestored(), "restored"},
		{m.SourceIsSilent(), WhyUnconfirmed}, {!m.Routable && !m.Drained, "not routable"},
	} {
		if mark.on {
			out = append(out, mark.word)
		}
	}
	for _, why := range m.WhyNot {
		if why != machine.WhyDrained { // it has a mark
			out = append(out, m.precise(why))
		}
	}
	return strings.Join(out, ", ")
}

// IsRestored reports whether the machine waits to be confirmed after a restore, and nothing worse is known of it.
func (m Machine) IsRestored() bool {
	return m.Derived != nil && m.Current && !m.StoppedWithHost() && trait.IsRestored(string(m.Metadata))
}

// SourceIsSilent reports whether the machine has the trait Unconfirmed.
func (m Machine) SourceIsSilent() bool { return trait.IsUnconfirmed(string(m.Metadata)) }

// isDrained reports whether a drain applies to a machine, or will once it is published again.
func isDrained(m *regionpb.Machine) bool {
	return m.GetWhy() != regionpb.EndWhy_END_WHY_DESTROYED && machine.IsDrained(m.GetMetadata())
}
