package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
)

// revokedOperator is the answer of revoke for an operator.
type revokedOperator struct {
	tokenadmin.Revoked
	tokenadmin.Trace
}

// traceOperator prints the revocation of an operator, and everybody whom the operator has admitted. It
// runs after the revocation, so that no new token is missing.
func traceOperator(ctx context.Context, e *env, r tokenadmin.Revoked, name string) error {
	if self, err := e.client.Operator(); err == nil && self.ID().String() == r.Identity {
		defer e.note("to see whom your tokens have admitted, another operator must repeat this command")
		r.Known = true
		defer noteRemains(&e.printer, r)
		return e.print(r, e.line("%s", revokedLine(r)))
	}
	trace, err := tokenadmin.TraceOperator(ctx, e.client, name)
	if err != nil {
		return fmt.Errorf("%s, but the hosts and readers that it admitted could not be listed, so repeat the command: %w", revokedLine(r), err)
	}
	r.Known = trace.Seen
	r.Tokens = trace.Active
	out := revokedOperator{r, trace}
	defer noteTrace(&e.printer, out)
	return e.print(out, func() error { return printRevokedOperator(&e.printer, out) })
}

func printRevokedOperator(p *printer, r revokedOperator) error {
	switch {
	case !r.Seen:
		return p.line("%s, but the global nodes have never seen an operator of this name", revokedLine(r.Revoked))()
	case len(r.Admitted) == 0:
		return p.line("%s; no host or reader with a valid certificate is known to have used its tokens", revokedLine(r.Revoked))()
	}
	return errors.Join(p.line("%s. Its tokens have admitted these hosts and readers, which still have access:", revokedLine(r.Revoked))(),
		p.table([]string{"NAME", "ADDRESS", "JOINED", "TOKEN", "TO REVOKE"}, admittedRows(r.Admitted)))
}

// admittedRows has one row for all short-lived hosts of a token, because there may be thousands.
func admittedRows(all []tokenadmin.Admitted) (rows [][]string) {
	shortLived := map[string][]tokenadmin.Admitted{}
	for _, a := range all {
		switch {
		case a.ShortLived:
			shortLived[a.Token] = append(shortLived[a.Token], a)
		case a.Reader:
			rows = append(rows, []string{a.Name + " (reader)", a.Address, utc(a.Joined), a.Token, a.Command})
		default:
			rows = append(rows, []string{a.Name, a.Address, utc(a.Joined), a.Token, a.Command})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(shortLived)) {
		newest := shortLived[id][0]
		name := fmt.Sprintf("%s (short-lived, newest of %d)", newest.Name, len(shortLived[id]))
		rows = append(rows, []string{name, newest.Address, utc(newest.Joined), id, fleet.Command("revoke", id) + " --hosts"})
	}
	return rows
}

func noteTrace(p *printer, r revokedOperator) {
	noteRemains(p, r.Revoked)
	for _, name := range r.Similar {
		p.note("if you meant %s, run: %s", name, fleet.Command("revoke", "operator/"+name))
	}
	if !r.Seen {
		return
	}
	if len(r.Tokens) == 0 {
		p.note("none of this operator's tokens and invitations is valid any more")
	}
	if len(r.Untraced) > 0 {
		p.note("warning: the global node does not know who admitted %s: check them in 'firebreak host list' and 'firebreak access list'",
			alarm.Abbreviate(r.Untraced))
	}
	if len(r.KeyHolders) > 0 {
		p.note("these global nodes got the issuing key through this operator, and can admit others without a record: %s. "+
			"If one is not yours, replace the certificate authority: see 'firebreak authority --help'", alarm.JoinNames(r.KeyHolders))
	}
	const theft = "if the key was stolen, revoke all that you do not recognize, and follow docs/runbooks/stolen-key.md"
	p.note(theft)
	pointToManual(p.err, theft)
}

const revokedOperatorJSON = `
An operator adds:
admitted | the hosts and readers that have used the operator's tokens and have a valid certificate, the newest first:
  name, reader, short_lived, address, token, joined_unix_ms |
  command | the command that revokes it
key_holders | the global nodes that the operator admitted, including revoked ones: they got the issuing key
untraced | the hosts and readers whose tokens are unknown, so that this operator may have admitted them
similar | if 'known' is false: operators with a similar name
`
