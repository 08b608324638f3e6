package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/templaterender"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func templateCommand(e *env) *cobra.Command {
	var job templaterender.Job
	var exampleName string
	c := &cobra.Command{
		Use:   "template FROM:TO[:RELOAD]...",
		Short: "Keep a proxy's configuration file up to date",
		Long: `Render the template FROM into the file TO whenever machines or rows change, and
run the shell command RELOAD after each change of the file, until you interrupt
it. If TO is -, the text is printed. After any failure, the old file stays.
Files that have the same RELOAD are replaced together. If the --check command
has no {}, all files are replaced together. An edge process also renders
templates, but reads its settings from a configuration file and keeps its data
across a restart.

With --once, the command exits with 4 if current data from some region is
missing, and with 5 if no process answers.`,
		Example: `  firebreak template --example nginx > nginx.conf.tmpl
  firebreak template nginx.conf.tmpl:- --once --home iad --apps web
  firebreak template "nginx.conf.tmpl:/etc/nginx/conf.d/firebreak.conf:nginx -s reload" --check "nginx -t" --apps web`,
		RunE: func(c *cobra.Command, args []string) error {
			if exampleName != "" {
				return printExample(e.out, exampleName, args)
			}
			if slices.Equal(job.Failover, []string{"[]"}) { // as in edge.toml; no flag accepts an empty value
				job.Failover = []string{}
			}
			job.Templates, job.Out, job.Log = args, e.out, e.err
			return job.Run(c.Context(), e.client)
		},
	}
	e.addTargetFlags(c, aRouter|aNode)
	flags := c.Flags()
	flags.StringSliceVar(&job.Apps, "apps", []string{catalog.AllApps}, "apps that the template function 'apps' returns")
	flags.StringVar(&job.Check, "check", "",
		"shell command that validates the new file; {} stands for its path. A command without {} runs after the new file has replaced the old one")
	flags.StringVar(&job.Home, "home", "", "region of this proxy; without one, a bad deploy in any region fails requests here")
	flags.StringSliceVar(&job.Failover, "failover", nil,
		"regions, in order, for the traffic that the home cannot serve; '[]' for none (default all)")
	flags.StringSliceVar(&job.Networks, "private-networks", nil,
		"with --home: public CIDR ranges to which the proxy may send plain HTTP in other regions")
	flags.StringVar(&job.Locality, "locality", "", "list machines first if their region has this locality (a label shared by nearby regions)")
	flags.BoolVar(&job.Once, "once", false, "render once and exit")
	flags.BoolVar(&job.Partial, "partial", false,
		"render even if a region does not answer; its machines may be missing from the file")
	flags.StringVar(&exampleName, "example", "",
		"print an example template or configuration: "+strings.Join(proxyconfig.Names(), ", "))
	cmdflag.Offer(c, "example", proxyconfig.Names()...)
	cmdflag.Positive(flags, &job.Wait, "timeout", client.DefaultTimeout, "with --once: how long to wait for answers")
	cmdflag.Positive(flags, &job.CommandTimeout, "command-timeout", template.DefaultTimeout,
		"time after which the check or the reload is killed")
	cmdflag.Positive(flags, &job.MinInterval, "min-interval", 0, "minimum time between two reloads (default none)")
	return c
}

func printExample(out io.Writer, name string, args []string) error {
	text, ok := proxyconfig.Text(name)
	if !ok || len(args) > 0 {
		names := strings.Join(proxyconfig.Names(), ", ")
		return exit.Usagef("--example must be one of %s, and accepts no other arguments", names)
	}
	_, err := fmt.Fprint(out, text)
	return err
}
