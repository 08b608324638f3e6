package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/useraccess"
)

func accessCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "access", Short: "Give colleagues access, without copying a private key",
		Long: `Give colleagues access. Each key is made on its owner's machine, and stays there.

  read-only   an operator runs 'invite', and the colleague pastes its line
  operator    the colleague runs 'request', the holder of the CA runs 'sign',
              and the colleague pastes its line; renewal works the same way

Both need only the port of a router. If a command cannot connect to another
process, the router relays the connection, which stays encrypted end to end.`}
	c.AddCommand(accessInviteCommand(e), accessRequestCommand(e), accessSignCommand(e), accessAcceptCommand(e),
		accessListCommand(e), accessRevokeCommand(e))
	return c
}

func accessInviteCommand(e *env) *cobra.Command {
	var ttl time.Duration
	c := e.withRequestFlags(&cobra.Command{
		Use: "invite NAME", Short: "Print the line that gives one person read-only access",
		Long: `Print the line that gives one person read-only access to all regions and tables.
The line contains a secret token, which works on one machine.

The reader's certificate has the role client and the name NAME--reader. It lasts
as long as those of hosts, 90 days by default. After a third of that time, the
reader's next command renews it. Invite a reader again if the certificate has
expired, or if you have replaced the CA.`,
		Example: "  firebreak access invite bob",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			line, err := useraccess.Invite(c.Context(), e.client, args[0], ttl)
			if err != nil {
				return err
			}
			e.note("send this secret line to %s; it works once, until %s, and needs no root:", args[0], utc(time.Now().Add(ttl).UnixMilli()))
			return e.line("%s", line)()
		},
	}, aRouter)
	cmdflag.Positive(c.Flags(), &ttl, "ttl", 24*time.Hour, "how long the token is valid")
	return c
}

func accessRequestCommand(e *env) *cobra.Command {
	var ttl time.Duration
	c := &cobra.Command{
		Use: "request NAME", Short: "Make a key, and print a request for an operator's certificate",
		Long: `Make a key, and print a request for an operator's certificate. Send it to the
holder of the CA; it is no secret. To renew your certificate, use the same NAME.
Your context changes only when you accept the answer.`,
		Example: "  firebreak access request alice",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, args []string) error {
			text, fingerprint, err := useraccess.NewRequest(args[0], ttl)
			if err != nil {
				return err
			}
			e.note("your new key has the fingerprint %s", fingerprint)
			e.note("send this request to the holder of the CA, who answers it with 'firebreak access sign REQUEST --dir CA':")
			return e.line("%s", text)()
		},
	}
	cmdflag.Positive(c.Flags(), &ttl, "ttl", useraccess.OperatorTTL, "the lifetime to ask for")
	return c
}

func accessSignCommand(e *env) *cobra.Command {
	var dir string
	var ttl time.Duration
	var yes bool
	c := e.withRequestFlags(&cobra.Command{
		Use: "sign REQUEST", Short: "Answer a request, and so make its sender an operator",
		Long: `Show what a request asks for. With --yes, also print the line that installs the
certificate; it is no secret. Give - to read the request from standard input.

Anybody can make a request under any name, so first compare the key's
fingerprint with the sender, for example in a call. Give each person another
name: 'firebreak revoke operator/NAME' revokes all certificates of a name.

The line names the routers of your context, or those of --router. The fleet need
not be reachable. Exits with 1 without --yes, or if the name was revoked.`,
		Example: "  firebreak access sign fbreq1_... --dir /etc/firebreak/authority",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			text, err := e.pasted(args)
			if err != nil {
				return err
			}
			r, err := useraccess.ParseRequest(text)
			if err != nil {
				return err
			}
			ca, err := identity.LoadAuthority(dir)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			r.TTL = cmp.Or(ttl, r.TTL)
			answer, err := useraccess.Sign(c.Context(), e.client, ca, r, e.target.Router)
			if err != nil {
				return err
			}
			e.note("name:   %s", r.Name)
			e.note("role:   operator, who may change everything in fleet %s", ca.Fleet())
			e.note("until:  %s", utc(answer.Expires.UnixMilli()))
			e.note("key:    %s", r.Fingerprint)
			e.note("CA:     %s", identity.Fingerprint(ca.Certificate()))
			if !answer.Checked {
				e.note("warning: no global node could be asked whether this name was revoked")
			}
			if !yes {
				return fmt.Errorf("no certificate was issued: compare the key's fingerprint with %s, and then add --yes", r.Name)
			}
			e.note("send this line to %s:", r.Name)
			return e.line("%s", answer.Command)()
		},
	}, aRouter)
	c.Flags().StringVar(&dir, "dir", "", "directory or recovery file of the certificate authority")
	c.Flags().BoolVar(&yes, "yes", false, "issue the certificate")
	cmdflag.Positive(c.Flags(), &ttl, "ttl", 0, "how long the certificate is valid (default: as requested, at most 365d)")
	cmdflag.Require(c, "dir")
	return c
}

// pasted returns a text that may be split over several arguments, or standard input for "-".
func (e *env) pasted(args []string) (string, error) {
	if text := strings.Join(args, " "); text != "-" {
		return text, nil
	}
	return textfile.ReadAll(e.in)
}

func accessAcceptCommand(e *env) *cobra.Command {
	var a useraccess.Acceptance
	var timeout time.Duration
	c := &cobra.Command{
		Use: "accept TEXT", Short: "Save a context from the line that invite or sign printed",
		Long: `Save a context from the line that 'access invite' or 'access sign' printed. It
becomes the default unless you have chosen another. The key and the certificate
are in $XDG_CONFIG_HOME/firebreak/access.

Other users of this machine can see arguments. To hide a token from them, give -
and paste it on standard input.`,
		Example: "  firebreak access accept fb1_... --router router.example.net:7601",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if a.Text, err = e.pasted(args); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			got, err := useraccess.Accept(ctx, a)
			if err != nil {
				return err
			}
			if got.Current {
				defer e.note("try 'firebreak status' or 'firebreak ui'")
			} else {
				defer e.note("to make it the default, run: %s", fleet.Command("context", "use", got.Context))
			}
			return e.line("context %s is saved: you are %v until %s, by CA %s", got.Context, got.Source.ID(),
				utc(got.Source.NotAfter().UnixMilli()), got.Source.Facts("").GetAuthority())()
		},
	}
	f := c.Flags()
	f.StringSliceVar(&a.Routers, "router", nil, "host:port at which this machine reaches a router (repeatable)")
	f.StringVar(&a.Context, "context", "", "name of the context (default: the name of the fleet)")
	f.BoolVar(&a.Replace, "replace", false, "replace the context even if it has another identity or CA")
	cmdflag.Positive(f, &timeout, "timeout", 20*time.Second, "how long to try to redeem a token")
	return c
}

func accessListCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the people with read-only access", Args: cobra.NoArgs,
		Long: `List the people with read-only access, and the open invitations. Operators are
not listed, because the fleet does not learn what the CA signs.

After all global nodes have lost their disks, a reader is missing here until its
next renewal. 'firebreak revoke client/NAME--reader' still revokes it, and its
name can then never be reused.`,
		Annotations: jsonhelp.Section(accessListJSON),
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := useraccess.List(c.Context(), e.client)
			if err != nil {
				return err
			}
			var rows [][]string
			for _, r := range all {
				rows = append(rows, []string{r.Name, r.State, utc(r.Expires), r.Token})
			}
			return e.printList(all, linesOf(all), func() error { return e.table([]string{"NAME", "STATE", "EXPIRES", "TOKEN"}, rows) })
		},
	}, aRouter|aNode)
}

const accessListJSON = `A list with one object for each reader or invitation:
name |
state | invited, active, expired or revoked
token | id of the token
expires_unix_ms | the end of the certificate, or of the invitation
`

func accessRevokeCommand(e *env) *cobra.Command {
	return e.withRequestFlags(&cobra.Command{
		Use: "revoke NAME", Short: "End a person's read-only access",
		Long: `Revoke a reader's certificate and open invitations. You can invite the name
again. For an operator, use 'firebreak revoke operator/NAME'.

Exits with 3 if there is no such reader.`,
		Example: "  firebreak access revoke bob",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			return revokeReader(c.Context(), e, args[0])
		},
	}, aRouter|aNode)
}

// withAccess runs a command that asks the fleet. It first renews a reader's certificate, and explains a
// refusal that is due to the caller's own certificate.
func (e *env) withAccess(ctx context.Context, run func() error) error {
	if err := useraccess.Renew(ctx, e.client, time.Now()); err != nil {
		e.note("warning: your certificate was not renewed; the next command tries again: %v", err)
	}
	err := run()
	if !client.NoAnswer(err) && exit.Code(err) != exit.Partial || errors.Is(err, client.ErrExpired) {
		return err
	}
	if expired := e.client.CheckExpiry(); expired != nil {
		return errors.Join(err, expired)
	}
	if source, _ := e.client.Identity(); source != nil && source.ID().IsReader() && exit.Code(err) == exit.Denied {
		return fmt.Errorf("%w\nyour access is read-only, and ends if it is revoked or the CA is replaced: see 'firebreak access --help'", err)
	}
	return err
}
