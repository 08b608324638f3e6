package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/access/authority"
)

func authorityCommand(e *env) *cobra.Command {
	c := &cobra.Command{
		Use: "authority", Short: "Show or replace the certificate authority (CA) of a running fleet",
		Long: `Show or replace the certificate authority (CA) of a running fleet. A replacement
interrupts no traffic, and each step is safe to repeat. OLD and NEW are CA
directories, or their files ca-key.pem:

    firebreak tls init --fleet FLEET --dir NEW
    firebreak authority add NEW --dir OLD
    firebreak authority use NEW
    firebreak tls renew YOUR-CERTIFICATE --dir NEW
    firebreak authority remove OLD --dir NEW

Processes that joined with a token follow automatically. For each client with a
certificate from 'tls issue' (operators, Prometheus, Go proxies), append the new
ca.pem to its CA file, and renew its certificate yourself. A host that is off
during these steps must join again.

If a global node was stolen, revoke it first. Until the last step, the thief can
issue certificates that the fleet accepts, so block the thief's access to the
fleet's ports.

These steps need the old CA. If it has expired or its key is lost, run this on
one global host instead, and follow the steps that it prints:

    firebreak init --new-authority

docs/guides/replace-authority.md and docs/runbooks/authority-lost.md have the
details, also for fleets without join tokens.`,
	}
	c.AddCommand(authorityStatusCommand(e), authorityAddCommand(e), authorityUseCommand(e), authorityRemoveCommand(e))
	return c
}

func authorityStatusCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "status", Short: "List the CAs, and which processes trust and use them", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section(authorityStatusJSON),
		Example:     "  firebreak authority status",
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := authority.Describe(c.Context(), e.client)
			if err != nil {
				return err
			}
			return e.print(s, func() error { return printAuthorities(&e.printer, s) })
		},
	}, aRouter|aNode)
}

func printAuthorities(p *printer, s authority.Status) error {
	day := func(unixMS int64) string { return time.UnixMilli(unixMS).UTC().Format(time.DateOnly) }
	var rows [][]string
	for _, a := range s.Authorities {
		var notes []string
		if a.Issues {
			notes = append(notes, "issues")
		}
		if a.Yours {
			notes = append(notes, "your certificate")
		}
		trusted := fmt.Sprintf("%d of %d", a.TrustedBy, len(s.Processes))
		rows = append(rows, []string{
			a.Fingerprint, day(a.Created), day(a.Expires), trusted, strconv.Itoa(a.Certificates), strings.Join(notes, ", "),
		})
	}
	heading := []string{"AUTHORITY", "CREATED", "EXPIRES", "TRUSTED BY", "CERTIFICATES", "NOTE"}
	if err := p.table(heading, rows); err != nil {
		return err
	}
	head := "This list shows the CAs in your own CA file, because the fleet has no issuing key (intermediate CA). To create one, run 'firebreak authority use'."
	if s.IssuingKey != "" {
		head = "The global nodes issue certificates that are valid for " + lifeText(time.Duration(s.TTLMS)*time.Millisecond) + "."
	}
	for _, line := range append([]string{"", head}, s.Remarks()...) {
		if _, err := fmt.Fprintln(p.out, printable.Line(line)); err != nil {
			return err
		}
	}
	return nil
}

func lifeText(d time.Duration) string {
	if day := 24 * time.Hour; d > day && d%day == 0 {
		return fmt.Sprintf("%d days", d/day)
	}
	return d.String()
}

// withChangeFlags adds the flags of the commands that change the authority.
func (e *env) withChangeFlags(c *cobra.Command, cfg *authority.Config) *cobra.Command {
	cfg.Note, c.Args = e.note, cobra.ExactArgs(1)
	cmdflag.Positive(c.Flags(), &cfg.Wait, "wait", 2*time.Minute, "how long to wait for the processes to apply the change")
	return e.withTargetFlags(c, aRouter|aNode)
}

// printAuthorityChange prints the result of a change. done formats the fingerprint and the number of processes
// that have followed, and behind the names of the others. advice is for those that were not checked.
func printAuthorityChange(p *printer, r authority.Result, done, behind, advice string) error {
	err := p.print(r, p.line(done, r.Authority, r.Followed))
	if len(r.Behind) > 0 {
		p.note(behind, alarm.JoinNames(r.Behind))
	}
	whom := "clients with manually issued certificates, such as Prometheus and other operators"
	if len(r.Unchecked) > 0 {
		whom = alarm.JoinNames(r.Unchecked) + "; and " + whom
	}
	p.note("not checked: %s. %s", whom, advice)
	return err
}

func authorityAddCommand(e *env) *cobra.Command {
	var cfg authority.Config
	c := e.withChangeFlags(&cobra.Command{
		Use: "add NEW --dir OLD", Short: "Make the fleet trust an additional CA",
		Long: `Make the fleet trust an additional certificate authority (CA). NEW is a
directory from 'tls init', or its ca.pem. The CA in OLD signs the new list of
trusted CAs. The command adds NEW to your own CA file, and waits until every
process that joined with a token trusts it.

Exits with 4 if the list is stored, but some process has not applied it yet.`,
		Annotations: jsonhelp.Section(authorityChangeJSON),
		Example:     "  firebreak authority add new-authority --dir authority",
		RunE: func(c *cobra.Command, args []string) error {
			r, err := authority.Add(c.Context(), e.client, args[0], cfg)
			if err != nil {
				return err
			}
			return printAuthorityChange(&e.printer, r, "authority %s is trusted by the %d processes that joined with a token",
				"append the new ca.pem manually to the CA file of %s", "Append the new ca.pem to the CA files of these clients before 'authority use'.")
		},
	}, &cfg)
	c.Flags().StringVar(&cfg.Dir, "dir", "", "directory or key file of a CA that the fleet already trusts")
	cmdflag.Require(c, "dir")
	return c
}

func authorityUseCommand(e *env) *cobra.Command {
	var cfg authority.Config
	var ttl time.Duration
	c := e.withChangeFlags(&cobra.Command{
		Use: "use DIR", Short: "Issue certificates from the CA in a directory",
		Long: `Switch the fleet to certificates from the certificate authority (CA) in DIR. The
command creates a new issuing key, with which the global nodes sign
certificates. It then waits until every process that joined with a token has
renewed its certificate. It refuses while a process does not trust that CA, or
does not answer. Revoked processes do not count.

You can also use this command to let the global nodes issue certificates, if all
certificates so far were issued manually, or if the global nodes have lost their
disks. The fleet then trusts the CAs in your own CA file and in DIR.

An earlier issuing key stays valid as long as its CA is trusted. Existing join
tokens stop working, so create new ones.

Exits with 1 if it refuses, and with 4 if the key is stored, but some process
has not renewed its certificate yet.`,
		Annotations: jsonhelp.Section(authorityChangeJSON),
		Example:     "  firebreak authority use new-authority",
		RunE: func(c *cobra.Command, args []string) error {
			if err := identity.CheckTTL(ttl); ttl != 0 && err != nil {
				return exit.Usagef("--ttl: %w", err)
			}
			cfg.Dir = args[0]
			r, err := authority.Use(c.Context(), e.client, ttl, cfg)
			if err != nil {
				return err
			}
			e.note("keep a copy of the CA in %s off the fleet's hosts: only this CA can rebuild the fleet now", cfg.Dir)
			return printAuthorityChange(&e.printer, r, "new certificates now come from authority %s; %d processes have renewed their certificates",
				"not renewed: %s", "These clients need the new CA in their ca.pem.")
		},
	}, &cfg)
	cmdflag.Positive(c.Flags(), &ttl, "ttl", 0, "how long certificates are valid (default: unchanged, initially 90d)")
	c.Flags().BoolVar(&cfg.Force, "force", false, "continue even if processes do not answer, or do not trust the CA")
	return c
}

func authorityRemoveCommand(e *env) *cobra.Command {
	var cfg authority.Config
	c := e.withChangeFlags(&cobra.Command{
		Use: "remove OLD --dir NEW", Short: "Make the fleet stop trusting a CA",
		Long: `Make the fleet stop trusting a certificate authority (CA). OLD is its directory,
its ca.pem, or its fingerprint from 'authority status'. The CA in NEW signs the
new list of trusted CAs. The command waits until no process that joined with a
token trusts OLD, and removes OLD from your own CA file.

The command refuses while you or a process may still have a certificate from
OLD. It cannot see the certificates of Go proxies. Renew those certificates, and
name the processes with --renewed.

Exits with 1 if it refuses, and with 4 if the list is stored, but some process
has not applied it yet.`,
		Annotations: jsonhelp.Section(authorityChangeJSON),
		Example:     "  firebreak authority remove authority --dir new-authority",
		RunE: func(c *cobra.Command, args []string) error {
			r, err := authority.Remove(c.Context(), e.client, args[0], cfg)
			if err != nil {
				return err
			}
			return printAuthorityChange(&e.printer, r, "authority %s is removed; %d processes that joined with a token no longer trust it",
				"the old CA is still trusted by %s: remove it from their ca.pem", "These clients need a certificate from a CA that is still trusted.")
		},
	}, &cfg)
	c.Flags().StringVar(&cfg.Dir, "dir", "", "directory or key file of a CA that stays trusted")
	c.Flags().StringSliceVar(&cfg.Renewed, "renewed", nil, "a process that reports no CA, and whose certificate you have renewed (repeatable)")
	c.Flags().BoolVar(&cfg.Force, "force", false, "continue even if processes may still have a certificate from OLD")
	cmdflag.Require(c, "dir")
	return c
}

const authorityStatusJSON = `
authorities | one object for each CA:
  fingerprint, created_unix_ms, expires_unix_ms |
  issues | true if this CA signed the issuing key, with which global nodes issue certificates
  yours | true if your certificate is from this CA
  trusted_by | number of processes that trust it
  certificates | number of processes whose certificate is from this CA
issuing_key | fingerprint of the issuing key; empty if the fleet has none
ttl_ms | how long issued certificates are valid
processes | one object for each process that is not revoked:
  name, answers |
  joined | true if the process joined with a token
  authority, issuing_key | the CA and the issuing key that its certificate comes from
  trusts | the CAs that it trusts
`

const authorityChangeJSON = `
authority | fingerprint of the CA
followed | number of processes that joined with a token and have applied the change
behind | the processes that have not applied the change
unchecked | the processes that do not report which CAs they trust
`
