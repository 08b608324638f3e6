package risk

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// askOperators returns the operators whose certificates the global nodes have seen, and that are still
// valid. The call adds the caller to them. It returns nil if no global node tells them.
func askOperators(ctx context.Context, c *client.Client, f Facts) (names []string) {
	var globals []client.Endpoint
	for _, p := range f.Processes {
		if p.Role == alarm.RoleGlobal && p.Answers && p.Address != "" {
			globals = append(globals, client.Endpoint{Role: client.Global, Name: p.Name, Address: p.Address})
		}
	}
	if caller, _ := c.Identity(); caller == nil || caller.ID().Role != identity.Operator {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	// After an error there are no names, and Assess says so.
	_ = c.AskIssuerAmong(ctx, globals, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Issuer().ListOperators(ctx, &issuerv1.ListOperatorsRequest{})
		names = validOperators(reply.GetOperators(), f.Now)
		return err
	})
	return names
}

func validOperators(all []*issuerv1.Operator, now time.Time) (names []string) {
	for _, o := range all {
		if !o.GetRevoked() && o.GetExpiresUnixMs() > now.UnixMilli() {
			names = append(names, "operator/"+o.GetName())
		}
	}
	return names
}

func (r *Report) assessOperators(f Facts) {
	switch len(f.Operators) {
	case 0:
		r.skip("the number of operators, because only global nodes with an issuing key tell it, and only to an operator")
	case 1:
		r.add(SingleOperator, f.Operators,
			"The fleet has seen only one operator's certificate. While its machine is down, nobody can drain, revoke or repair.",
			"Request a second one on another machine, under a new NAME. Sign the REQUEST with the CA's key. "+
				"On that machine, run the line that this prints, and then the last command.",
			fleet.Command("access", "request", "NAME"),
			fleet.Command("access", "sign", "REQUEST", "--dir", "CA", "--yes"),
			fleet.Command("status"))
	}
}
