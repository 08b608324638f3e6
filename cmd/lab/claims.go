package main

import (
	"flag"
	"io"

	"github.com/firebreak-dev/firebreak/internal/lab/claims"
)

// runClaims runs the commands of docs/claims.md, and fails if a claim does not hold.
func runClaims(flags *flag.FlagSet, args []string, stdout io.Writer) error {
	var cfg claims.Config
	flags.StringVar(&cfg.Page, "page", "docs/claims.md", "Markdown file with the claims")
	flags.StringVar(&cfg.Only, "only", "", "run the claims whose title contains this text")
	flags.BoolVar(&cfg.Short, "short", false, "run the short forms")
	flags.BoolVar(&cfg.Rewrite, "rewrite", false, "write the output of each claim that held into the page")
	if err := parse(flags, args); err != nil {
		return err
	}
	ctx, stop := untilSignal()
	defer stop()
	return claims.Run(ctx, cfg, stdout)
}
