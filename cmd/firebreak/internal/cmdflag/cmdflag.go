// Package cmdflag adds flags to commands: positive durations, required flags,
// and completions for the values of a flag.
package cmdflag

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// positive is a flag for a duration above zero. A timeout of zero would make
// every server look as if it were down.
type positive struct{ d *time.Duration }

// Positive adds a flag for a positive duration. A default of zero means that
// the flag was not given.
func Positive(f *pflag.FlagSet, into *time.Duration, name string, standard time.Duration, usage string) {
	*into = standard
	f.Var(positive{into}, name, usage)
}

// Set implements pflag.Value.
func (p positive) Set(s string) error {
	d, err := time.ParseDuration(s)
	if days, ok := strings.CutSuffix(s, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		d = time.Duration(n) * 24 * time.Hour
	}
	if err != nil || d <= 0 {
		return errors.New("want a duration above 0, such as 10s, 1m30s or 90d")
	}
	*p.d = d
	return nil
}

// String implements pflag.Value.
func (p positive) String() string {
	if p.d == nil || *p.d == 0 {
		return ""
	}
	return p.d.String()
}

// Type implements pflag.Value.
func (positive) Type() string { return "duration" }

// Offer adds completions for the values of a flag.
func Offer(c *cobra.Command, flag string, words ...string) {
	err := c.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
	if err != nil {
		panic(err) // only for a flag that was not registered before
	}
}

// Require marks flags of a command as required.
func Require(c *cobra.Command, flags ...string) {
	for _, f := range flags {
		if err := c.MarkFlagRequired(f); err != nil {
			panic(err) // only for a flag that was not registered before
		}
	}
}

// Role adds the flag --role to a command.
func Role(c *cobra.Command, into *string) {
	c.Flags().StringVar(into, "role", "", "role of the process: region, global, router, edge or worker")
	words := make([]string, 0, len(config.AllRoles()))
	for _, r := range config.AllRoles() {
		words = append(words, string(r))
	}
	Offer(c, "role", words...)
}
