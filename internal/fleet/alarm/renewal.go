package alarm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

func overdueArgs(c *clusterv1.Certificate) Args {
	expires := time.UnixMilli(c.GetNotAfterUnixMs()).UTC().Format(time.DateTime) + " UTC" // it sorts as text
	return Args{"expires": expires, "error": strings.TrimSuffix(c.GetRenewError(), ".")}
}

// foldOverdue makes one alarm of the overdue renewals that have the same root, or none. It has the
// text of the certificate that expires first. They begin one by one, and mostly have one cause.
func foldOverdue(all []Alarm) []Alarm {
	isOther := func(t Alarm) bool { return t.Cause != RenewalOverdue }
	overdue := slices.DeleteFunc(slices.Clone(all), isOther)
	slices.SortStableFunc(overdue, func(a, b Alarm) int { return cmp.Compare(a.Args["expires"], b.Args["expires"]) })
	out := slices.DeleteFunc(slices.Clone(all), func(t Alarm) bool { return !isOther(t) })
	for _, group := range groups(overdue, func(t Alarm) string { return t.Follows }) {
		line := join(group)
		if len(group) > 1 {
			line.Text = "Earliest expiry, on " + line.Where[0] + ": " + line.Text
			line.setSteps(line.Steps)
		}
		out = append(out, line)
	}
	return out
}

// addRejoinArgs completes the arguments of a certificate's expiry, if the remedy is to join again.
func addRejoinArgs(args Args, p Process) {
	for _, name := range []string{"group", "token_region", "token_role", "global"} {
		delete(args, name) // only the observer says what a token is for
	}
	if !p.Joined || args["authority"] != "" {
		return
	}
	delete(args, "file") // a router that has restarted lacks the facts of a silent process
	args["issued"] = cmp.Or(args["issued"], "the certificate")
	switch p.Role {
	case RoleRegion:
		args["group"], args["token_region"] = regionPlace(p.Region), p.Region
	case RoleGlobal:
		args["group"], args["token_role"], args["global"] = "a global node", p.Role, p.Name
	default:
		args["group"], args["token_role"] = "the "+p.Role, p.Role
	}
}
