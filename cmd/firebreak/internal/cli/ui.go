package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/ops/inspect/ui"
)

func uiCommand(e *env) *cobra.Command {
	var listen string
	var noBrowser bool
	c := e.withRequestFlags(&cobra.Command{
		Use: "ui", Short: "Open the fleet's live page in your browser", Args: cobra.NoArgs,
		Long: `Open the fleet's live page in your browser, and serve it until Ctrl-C. It reads
from a router with your certificate, and can change nothing.

The page listens on loopback only. Its address contains a secret that keeps
other users of this machine and other web pages out, and changes with each
start. If the browser does not show the page, paste the printed address.`,
		Example: "  firebreak ui",
		RunE: func(c *cobra.Command, _ []string) error {
			return ui.Run(c.Context(), e.client, ui.Config{Listen: listen, Browser: !noBrowser, Ready: func(page string) {
				e.note("the page is at this private address until you press Ctrl-C:")
				fmt.Fprintln(e.out, page)
			}})
		},
	}, aRouter)
	c.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "loopback host:port of the page; port 0 picks a free one")
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address")
	return c
}
