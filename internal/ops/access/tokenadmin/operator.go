package tokenadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Trace is what an operator's tokens have left in the fleet. Only operators create tokens, so a host can
// admit others in only one way: a global node has the issuing key.
type Trace struct {
	Admitted   []Admitted `json:"admitted"`    // the newest first
	KeyHolders []string   `json:"key_holders"` // the global nodes that the operator admitted, also revoked ones
	Untraced   []string   `json:"untraced"`    // hosts and readers whose token is unknown
	Similar    []string   `json:"similar"`     // unless Seen: the operators with a similar name

	Seen   bool     `json:"-"` // the global nodes have a record of the operator
	Active []string `json:"-"` // ids of the operator's tokens that still admit hosts
}

// Admitted is a host or reader that has used an operator's token, and has a valid certificate.
type Admitted struct {
	Name       string `json:"name"` // with its region or role; only the name for a reader
	Reader     bool   `json:"reader"`
	ShortLived bool   `json:"short_lived"`
	Address    string `json:"address"`
	Token      string `json:"token"` // the last that it used
	Joined     int64  `json:"joined_unix_ms"`
	Command    string `json:"command"` // revokes it
}

// maxSimilar limits the suggestions for a misspelt name.
const maxSimilar = 3

// TraceOperator returns everybody who has used a token of an operator, also one that is spent, expired or revoked.
func TraceOperator(ctx context.Context, c *client.Client, name string) (out Trace, err error) {
	err = c.AskIssuer(ctx, func(ctx context.Context, conn *client.Conn) error {
		tokens, err := listTokens(ctx, conn)
		if err != nil {
			return err
		}
		operators, err := operatorNames(ctx, conn)
		if err != nil {
			return err
		}
		members, err := Members(ctx, conn, "")
		out = trace(name, operators, tokens, members, time.Now())
		return err
	})
	return out, err
}

// decideAutoscalingTokens ends or keeps an operator's tokens for short-lived hosts. The issuer ends all
// others with the operator. It comes first, because the operator may be the caller.
func (s subject) decideAutoscalingTokens(ctx context.Context, c *client.Client, cfg RevokeConfig) error {
	tokens, err := ListTokens(ctx, c)
	var ids []string
	for _, t := range tokens {
		if t.ShortLived && t.State == stateActive && t.CreatedBy == s.Name {
			ids = append(ids, t.ID)
		}
	}
	if cfg.AutoscalingTokens == "" && len(ids) > 0 && len(s.holders()) > 0 {
		command := fleet.Command("revoke", s.path)
		if cfg.Force {
			command += " --force"
		}
		return fmt.Errorf("nothing was revoked, because autoscaling groups may need these tokens of %s: %s\n"+
			"To end them too, so that the groups need new ones: %s --autoscaling-tokens end\n"+
			"To keep them, if no thief can have them: %[3]s --autoscaling-tokens keep", s.path, alarm.Abbreviate(ids), command)
	}
	if err != nil || cfg.AutoscalingTokens != "end" {
		return err
	}
	// The tokens end first, because operators may revoke themselves. A refusal must come before that.
	_, err = s.revoke(ctx, c, &issuerpb.RevokeRequest{Force: cfg.Force, DryRun: true})
	for i := 0; err == nil && i < len(ids); i++ {
		_, err = RevokeToken(ctx, c, ids[i])
	}
	return err
}

// operatorNames returns the operators that a global node has seen.
func operatorNames(ctx context.Context, conn *client.Conn) (names []string, _ error) {
	reply, err := conn.Issuer().ListOperators(ctx, &issuerpb.ListOperatorsRequest{})
	if err != nil && status.Code(err) != codes.FailedPrecondition {
		return nil, err
	}
	for _, o := range reply.GetOperators() {
		names = append(names, o.GetName())
	}
	return names, nil
}

// trace is TraceOperator for members that are sorted by age, the oldest first.
func trace(name string, operators []string, tokens []Token, members []Member, now time.Time) Trace {
	out := Trace{Admitted: []Admitted{}, KeyHolders: []string{}, Untraced: []string{}, Similar: []string{}, Active: []string{}}
	out.Seen = slices.Contains(operators, name)
	if !out.Seen {
		out.Similar = spelling.Near(name, operators, maxSimilar)
	}
	creators := map[string][]string{} // for a member whose use of its token has no stored row
	for _, t := range tokens {
		creators[t.ID] = []string{t.CreatedBy}
		if t.CreatedBy == name && t.State == stateActive {
			out.Active = append(out.Active, t.ID)
		}
	}
	members = slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.HasJoined() })
	for i, m := range slices.Backward(members) {
		admitters := slices.Concat(m.AdmittedBy, creators[m.Token])
		byOperator := slices.Contains(admitters, name)
		if byOperator && m.ID.Role == identity.Global {
			out.KeyHolders = append(out.KeyHolders, statussurvey.Path(m.ID))
		}
		isFounder := i == 0 && m.ID.Role == identity.Global && m.Token == "" // init needs no token
		switch {
		case !m.isValid(now):
		case byOperator:
			out.Admitted = append(out.Admitted, admittedOf(m))
		case len(admitters) == 0 && !isFounder:
			out.Untraced = append(out.Untraced, admittedOf(m).Name)
		}
	}
	return out
}

func admittedOf(m Member) Admitted {
	a := Admitted{
		Name: statussurvey.Path(m.ID), Reader: m.ID.IsReader(), ShortLived: fleet.IsShortLived(m.ID.Name),
		Address: m.Address, Token: m.Token, Joined: m.Joined.UnixMilli(),
	}
	a.Command = fleet.Command("revoke", a.Name)
	if a.Reader {
		a.Name = readerName(m.ID)
		a.Command = fleet.Command("access", "revoke", a.Name) // a host may have the same name
	}
	return a
}
