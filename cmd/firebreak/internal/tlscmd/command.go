// Package tlscmd implements `firebreak tls`, a small certificate authority.
package tlscmd

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Command returns `firebreak tls`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "tls", Short: "Create a certificate authority (CA), and issue certificates manually", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(initCommand(), issueCommand(), renewCommand())
	return c
}

func initCommand() *cobra.Command {
	var fleet, dir string
	c := &cobra.Command{
		Use: "init", Short: "Create the certificate authority of a fleet",
		Example: "  firebreak tls init --fleet acme --dir ca",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if _, err := identity.LoadAuthority(dir); err == nil {
				return exit.Usagef("%s already contains a certificate authority, and replacing it would invalidate its certificates: use another --dir", dir)
			}
			a, err := identity.NewAuthority(fleet, time.Now())
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if err := a.Save(dir); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(),
				"the certificate authority of fleet %s is in %s; keep its key secret, and save a copy of %s\n",
				fleet, dir, filepath.Join(dir, identity.AuthorityKey))
			return err
		},
	}
	c.Flags().StringVar(&fleet, "fleet", "", "name of the fleet")
	c.Flags().StringVar(&dir, "dir", "", "directory of the certificate authority")
	cmdflag.Require(c, "fleet", "dir")
	return c
}

const dirUsage = "directory of the certificate authority, or its ca-key.pem"

// loadSigner loads a CA that has not expired. It warns if the CA expires before ttl is over.
func loadSigner(c *cobra.Command, path string, ttl time.Duration) (*identity.Authority, error) {
	a, err := identity.LoadAuthority(path)
	if err != nil {
		return nil, err
	}
	if err := identity.CheckAuthority(a.Certificate(), time.Now()); err != nil {
		return nil, err
	}
	if end := a.Certificate().NotAfter; time.Until(end) < ttl {
		fmt.Fprintf(c.ErrOrStderr(), "warning: the CA expires on %s, and its certificates with it. "+
			"Replace it before then: see 'firebreak authority --help'\n", end.UTC().Format(time.DateOnly))
	}
	return a, nil
}

// issueFlags holds the flags of tls issue.
type issueFlags struct {
	dir, out     string
	file         string // base name of the files; empty means name
	role         string
	region, name string
	hosts        []string
	ttl          time.Duration
}

func issueCommand() *cobra.Command {
	var f issueFlags
	c := &cobra.Command{
		Use: "issue", Short: "Issue a certificate",
		Long: `Issue a certificate. The files are OUT/NAME.pem, OUT/NAME.key and OUT/ca.pem.
Existing files are replaced, and a running node reloads them; ca.pem keeps any
other CAs that it contains. With --file region, the names are OUT/region.pem and
OUT/region.key, as in the example configuration.`,
		Example: "  firebreak tls issue --dir ca --role operator --name me",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return issue(c, f) },
	}
	fl := c.Flags()
	fl.StringVar(&f.dir, "dir", "", dirUsage)
	fl.StringVar(&f.role, "role", "", "role in the certificate: node, gateway, global, router, operator or client")
	fl.StringVar(&f.region, "region", "", "region of a node or gateway; omit it for other roles")
	fl.StringVar(&f.name, "name", "", "name of the node, person or client")
	fl.StringSliceVar(&f.hosts, "host", nil,
		"DNS name or IP address to put in the certificate, for clients such as curl that verify it (repeatable)")
	cmdflag.Positive(fl, &f.ttl, "ttl", 90*24*time.Hour, "how long the certificate is valid")
	fl.StringVar(&f.out, "out", ".", "directory for the files")
	fl.StringVar(&f.file, "file", "", "base name of the .pem and .key files (default: the value of --name)")
	cmdflag.Require(c, "dir", "role", "name")
	cmdflag.AllowEmpty(c, "region", "file")
	roles := make([]string, 0, 6)
	for r := identity.Node; r <= identity.Client; r++ {
		roles = append(roles, r.String())
	}
	cmdflag.Offer(c, "role", roles...)
	return c
}

func issue(c *cobra.Command, f issueFlags) error {
	a, err := loadSigner(c, f.dir, f.ttl)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	id, name, err := f.check(a.Fleet())
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	cert, key, err := a.Issue(id, f.hosts, f.ttl)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	files, err := a.Install(f.out, name, cert, key)
	if err != nil {
		return err
	}
	if len(f.hosts) == 0 && id.Role != identity.Operator && id.Role != identity.Client {
		fmt.Fprintln(c.ErrOrStderr(), "without --host the certificate names no address: "+
			"Prometheus, curl, Python and Node.js reject it, but Firebreak's own processes accept it")
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n%s %s %s\n", id, files.Cert, files.Key, files.CA)
	return err
}

// check returns the identity that the flags describe, and the base name of its files.
func (f issueFlags) check(fleet string) (id identity.ID, name string, err error) {
	id = identity.ID{Fleet: fleet, Region: f.region, Name: f.name}
	for r := identity.Node; r <= identity.Client; r++ {
		if r.String() == f.role {
			id.Role = r
		}
	}
	if id.Role == 0 {
		return id, "", fmt.Errorf("--role %q: want node, gateway, global, router, operator or client", f.role)
	}
	if err := id.Check(); err != nil {
		return id, "", err
	}
	if f.file != filepath.Base(f.file) && f.file != "" {
		return id, "", fmt.Errorf("--file %q: want a file name without a directory; use --out for the directory", f.file)
	}
	name = strings.TrimSuffix(cmp.Or(f.file, f.name), ".pem")
	if strings.EqualFold(name, "ca") || strings.EqualFold(name, "ca-key") {
		return id, "", fmt.Errorf(
			"%s.pem is reserved for the certificate authority: give the certificate's files another name with --file", name)
	}
	for _, h := range f.hosts {
		if err := identity.CheckHost(h); err != nil {
			return id, "", fmt.Errorf("--host %w", err)
		}
	}
	return id, name, nil
}

func renewCommand() *cobra.Command {
	var dir string
	var ttl time.Duration
	c := &cobra.Command{
		Use: "renew CERTIFICATE...", Short: "Renew certificates, for the same identity and hosts",
		Long: `Renew certificates for the same identity and hosts, with new keys. Each file is
replaced, and so is its key: FILE.key for FILE.pem. A running node uses them
within seconds. An operator without the CA uses 'firebreak access request'.

A certificate from 'firebreak join' is refused, because the global nodes renew
it. If a file is refused, the command renews the others, and exits with 2.`,
		Example: "  firebreak tls renew tls/w1.pem --dir ca",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, files []string) error {
			a, err := loadSigner(c, dir, ttl)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			var errs []error
			for _, f := range files {
				id, renewed, err := a.Renew(f, ttl)
				if err == nil {
					_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n%s %s\n", id, renewed.Cert, renewed.Key)
				}
				if err != nil {
					errs = append(errs, fmt.Errorf("renew certificate: %w", err))
				}
			}
			if len(errs) > 0 {
				return exit.With(exit.Usage, errors.Join(errs...))
			}
			return nil
		},
	}
	c.Flags().StringVar(&dir, "dir", "", dirUsage)
	cmdflag.Positive(c.Flags(), &ttl, "ttl", 90*24*time.Hour, "how long the certificates are valid")
	cmdflag.Require(c, "dir")
	return c
}
