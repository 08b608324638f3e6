package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/authority"
)

func authorityCommand(e *env) *cobra.Command {
	c := &cobra.Command{
		Use: "authority", Short: "Show or replace the authority of a running fleet",
		Long: `Show or replace the authority of a running fleet. A replacement interrupts no traffic,
and each step is safe to repeat. OLD and NEW are directories of authorities:

  firebreak tls init --fleet FLEET --dir NEW
  firebreak authority add NEW --dir OLD
  firebreak authority use NEW
  firebreak tls renew YOUR-CERTIFICATE --dir NEW
  firebreak authority remove OLD --dir NEW

If a global node was stolen, revoke it first. Until the last step its thief can make
certificates that the fleet accepts, so keep the thief away from the fleet's ports.`,
	}
	c.AddCommand(authorityStatusCommand(e), authorityAddCommand(e), authorityUseCommand(e), authorityRemoveCommand(e))
	return c
}

func authorityStatusCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "status", Short: "List the authorities, and which processes trust and use them", Args: cobra.NoArgs,
		Example: "  firebreak authority status",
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
	head := "The fleet has no issuing key, so this is your own CA file. 'firebreak authority use' makes one."
	if s.IssuingKey != "" {
		head = "The global nodes issue certificates for " + lifeText(time.Duration(s.TTLMS)*time.Millisecond) + "."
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
	cmdflag.Positive(c.Flags(), &cfg.Wait, "wait", 2*time.Minute, "how long to wait for the processes to follow")
	return e.withTargetFlags(c, aRouter|aNode)
}

// printAuthorityChange prints the result of a change. done formats the fingerprint and the number of processes
// that have followed, and behind the names of the others. advice is for those that were not checked.
func printAuthorityChange(p *printer, r authority.Result, done, behind, advice string) error {
	err := p.print(r, p.line(done, r.Authority, r.Followed))
	if len(r.Behind) > 0 {
		p.note(behind, trouble.JoinNames(r.Behind))
	}
	whom := "callers whose certificates were made by hand, such as Prometheus and other operators"
	if len(r.Unchecked) > 0 {
		whom = trouble.JoinNames(r.Unchecked) + "; and " + whom
	}
	p.note("not checked: %s. %s", whom, advice)
	return err
}

func authorityAddCommand(e *env) *cobra.Command {
	var cfg authority.Config
	c := e.withChangeFlags(&cobra.Command{
		Use: "add NEW --dir OLD", Short: "Make the fleet trust another authority too",
		Long: `Make the fleet trust another authority too. NEW is a directory from 'tls init', or its
ca.pem. The authority in OLD signs the longer list. The command adds NEW to your own
CA file, and waits until every process that has joined trusts it.

Exit code 4: the list is stored, and some process has not followed yet.`,
		Example: "  firebreak authority add new-authority --dir authority",
		RunE: func(c *cobra.Command, args []string) error {
			r, err := authority.Add(c.Context(), e.client, args[0], cfg)
			if err != nil {
				return err
			}
			return printAuthorityChange(&e.printer, r, "authority %s is trusted by the %d processes that have joined",
				"append its ca.pem by hand to that of %s", "Append the new ca.pem to theirs before 'authority use'.")
		},
	}, &cfg)
	c.Flags().StringVar(&cfg.Dir, "dir", "", "directory of an authority that the fleet trusts")
	cmdflag.Require(c, "dir")
	return c
}

func authorityUseCommand(e *env) *cobra.Command {
	var cfg authority.Config
	var ttl time.Duration
	c := e.withChangeFlags(&cobra.Command{
		Use: "use DIR", Short: "Issue certificates from the authority in a directory",
		Long: `Make a new issuing key below the authority in DIR, give it to the global nodes, and
wait until every process that has joined has a certificate from it. It is refused
while a process does not trust that authority, or does not answer. Revoked processes
do not count.

This also turns issuing on in a fleet whose certificates were made by hand, or whose
global nodes have lost their disks. The fleet's list of authorities is then your own
CA file and DIR.

An earlier issuing key stays valid as long as its authority is trusted.

Exit code 1: it is refused. 4: the key is stored, and some process has not renewed yet.`,
		Example: "  firebreak authority use new-authority",
		RunE: func(c *cobra.Command, args []string) error {
			if err := identity.CheckTTL(ttl); ttl != 0 && err != nil {
				return exit.Usagef("--ttl: %w", err)
			}
			cfg.Dir = args[0]
			r, err := authority.Use(c.Context(), e.client, ttl, cfg)
			if err != nil {
				return err
			}
			return printAuthorityChange(&e.printer, r, "authority %s issues the certificates; %d processes have renewed",
				"not renewed: %s", "They need this authority in their ca.pem.")
		},
	}, &cfg)
	cmdflag.Positive(c.Flags(), &ttl, "ttl", 0, "how long certificates are valid (default: as before; 90d at first)")
	c.Flags().BoolVar(&cfg.Force, "force", false, "go on although processes do not answer, or do not trust the authority")
	return c
}

func authorityRemoveCommand(e *env) *cobra.Command {
	var cfg authority.Config
	c := e.withChangeFlags(&cobra.Command{
		Use: "remove OLD --dir NEW", Short: "End the fleet's trust in an authority",
		Long: `End the fleet's trust in an authority. OLD is its directory, its ca.pem, or its
fingerprint from 'authority status'. The authority in NEW signs the shorter list. It
is refused while you or a process may still have a certificate from OLD. The command
waits until no process that has joined trusts OLD, and removes it from your CA file.

Exit code 1: it is refused. 4: the list is stored, and some process has not followed yet.`,
		Example: "  firebreak authority remove authority --dir new-authority",
		RunE: func(c *cobra.Command, args []string) error {
			r, err := authority.Remove(c.Context(), e.client, args[0], cfg)
			if err != nil {
				return err
			}
			return printAuthorityChange(&e.printer, r, "authority %s is removed; %d processes that have joined refuse it",
				"still trusted by %s: remove it from the ca.pem there", "They need a certificate from another authority.")
		},
	}, &cfg)
	c.Flags().StringVar(&cfg.Dir, "dir", "", "directory of an authority that stays")
	c.Flags().BoolVar(&cfg.Force, "force", false, "go on although processes may still have a certificate from it")
	cmdflag.Require(c, "dir")
	return c
}
