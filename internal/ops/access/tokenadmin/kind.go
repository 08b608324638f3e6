package tokenadmin

import (
	"context"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// Kind says which procedure revokes what a name means.
type Kind int

// The kinds.
const (
	KindCertificate Kind = iota // of a host, an operator or a client: Revoke
	KindToken                   // RevokeToken
	KindReader                  // useraccess.Revoke
)

// Target is what an operator wants to revoke.
type Target struct {
	Kind    Kind
	Name    string   // as the procedure of Kind takes it; may have a token's secret
	Similar []string // if nothing has the name: the people with a similar one
}

// FindTarget returns what a text means: a token or its id, a name with a region or role, or the bare name of
// a host, a reader or an operator. It changes nothing. A name of several kinds is an error.
func FindTarget(ctx context.Context, c *client.Client, text string) (Target, error) {
	isPath := strings.Contains(text, "/") && len(strings.Fields(text)) == 1
	switch {
	case !isPath && strings.Contains(text, token.Prefix):
		return Target{Kind: KindToken, Name: text}, nil
	case fleet.Worker(text).Check() != nil: // Revoke reads it, or says what is wrong
		return Target{Kind: KindCertificate, Name: text}, nil
	}
	if _, err := c.Operator(); err != nil {
		return Target{}, err
	}
	var known namesakes
	err := c.AskIssuerBesides(ctx, text, func(ctx context.Context, conn *client.Conn) (err error) {
		known, err = askNamesakes(ctx, conn, text)
		return err
	})
	if err != nil {
		return Target{}, err
	}
	if len(known.others()) > 0 { // a process with a manually issued certificate may have the name too
		known.roster, _ = statussurvey.Roster(ctx, c.WithTimeout(min(c.Timeout(), rosterWithin)))
	}
	return known.choose()
}

// namesakes has all that a bare name may mean.
type namesakes struct {
	name      string
	members   []Member // with the name, or with its form for readers
	tokens    []Token
	operators []string
	roster    []statussurvey.Entry
}

func askNamesakes(ctx context.Context, conn *client.Conn, name string) (n namesakes, err error) {
	n.name = name
	for _, one := range []string{name, name + identity.ReaderSuffix} {
		members, err := Members(ctx, conn, one)
		if err != nil {
			return n, err
		}
		n.members = append(n.members, members...)
	}
	if n.tokens, err = listTokens(ctx, conn); err != nil {
		return n, err
	}
	n.operators, err = operatorNames(ctx, conn)
	return n, err
}

// meaning is one thing that has a name.
type meaning struct {
	Target
	command string // revokes it, and nothing else
}

// choose returns the one meaning of the name. A revoked one counts too, so that a repeated command
// never revokes something else.
func (n namesakes) choose() (Target, error) {
	hosts := n.hostCommands()
	others := n.others()
	switch {
	case len(others) == 0 && len(hosts) > 0: // Revoke chooses among hosts
		return Target{Kind: KindCertificate, Name: n.name}, nil
	case len(others) == 0 && isTokenID(n.name): // the list lacks old tokens
		return Target{Kind: KindToken, Name: n.name}, nil
	case len(others) == 0:
		return Target{Kind: KindCertificate, Name: n.name, Similar: spelling.Near(n.name, n.people(), maxSimilar)}, nil
	case len(others) == 1 && len(hosts) == 0:
		return others[0].Target, nil
	}
	commands := hosts
	for _, m := range others {
		commands = append(commands, m.command)
	}
	return Target{}, exit.Usagef("%s is ambiguous, so nothing was revoked. Run one of these:\n  %s", n.name, strings.Join(commands, "\n  "))
}

// hostCommands returns the command that revokes each process or client with the name.
func (n namesakes) hostCommands() (commands []string) {
	for _, m := range n.members {
		if m.ID.Name != n.name || m.ID.Role == identity.Operator {
			continue
		}
		path := callerPath(m.ID)
		if m.HasJoined() {
			path = statussurvey.Path(m.ID)
		}
		commands = append(commands, fleet.Command("revoke", path))
	}
	for _, e := range n.roster {
		if e.ID.Name == n.name {
			commands = append(commands, fleet.Command("revoke", statussurvey.Path(e.ID)))
		}
	}
	slices.Sort(commands)
	return slices.Compact(commands)
}

// others returns the operator, the reader and the token with the name, as far as they exist.
func (n namesakes) others() (all []meaning) {
	isOperator := func(m Member) bool { return m.ID.Role == identity.Operator && m.ID.Name == n.name }
	if slices.Contains(n.operators, n.name) || slices.ContainsFunc(n.members, isOperator) {
		path := "operator/" + n.name
		all = append(all, meaning{Target{Kind: KindCertificate, Name: path}, fleet.Command("revoke", path)})
	}
	isReader := func(m Member) bool { return m.ID.IsReader() && readerName(m.ID) == n.name }
	invites := func(t Token) bool { return t.Role == RoleReader && t.Name == n.name }
	if slices.ContainsFunc(n.members, isReader) || slices.ContainsFunc(n.tokens, invites) {
		all = append(all, meaning{Target{Kind: KindReader, Name: n.name}, fleet.Command("access", "revoke", n.name)})
	}
	if slices.ContainsFunc(n.tokens, func(t Token) bool { return t.ID == n.name }) {
		all = append(all, meaning{Target{Kind: KindToken, Name: n.name}, fleet.Command("token", "revoke", n.name)})
	}
	return all
}

// people returns the operators, and the readers of the listed tokens.
func (n namesakes) people() []string {
	names := slices.Clone(n.operators)
	for _, t := range n.tokens {
		if t.Role == RoleReader {
			names = append(names, t.Name)
		}
	}
	return names
}

func isTokenID(text string) bool {
	return len(text) == len(token.Secret{}.ID()) && strings.Trim(text, "0123456789abcdef") == ""
}

func readerName(id identity.ID) string { return strings.TrimSuffix(id.Name, identity.ReaderSuffix) }
