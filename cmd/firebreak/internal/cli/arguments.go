package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// makeGroup makes a command with subcommands print its help, and refuse unknown
// subcommands.
func makeGroup(c *cobra.Command) {
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return fmt.Errorf("%s has no command %q", commandName(c), args[0])
		}
		return nil
	}
	c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
}

// commandName returns the path of a command without the program's name, for
// error messages.
func commandName(c *cobra.Command) string {
	return strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")
}

// runHelp prints the help of a command, for example for 'firebreak help worker
// evict'.
func runHelp(c *cobra.Command, args []string) error {
	about, rest, err := c.Root().Find(args)
	if err != nil || len(rest) > 0 {
		return exit.Usagef("there is no command %q", strings.Join(args, " "))
	}
	about.InitDefaultHelpFlag()
	return about.Help()
}

// suggestion returns the command that a user probably meant who mistyped a
// subcommand of c. It returns "" for top-level commands, because cobra suggests
// those itself.
func suggestion(c *cobra.Command) string {
	typed := c.Flags().Arg(0)
	if !c.HasParent() || !c.HasSubCommands() || typed == "" {
		return ""
	}
	c.SuggestionsMinimumDistance = 2 // letters
	if names := c.SuggestionsFor(typed); len(names) > 0 {
		return c.CommandPath() + " " + names[0]
	}
	return ""
}

// nameArguments makes a command name the missing or superfluous argument in its
// error, as in its usage line.
func nameArguments(c *cobra.Command) {
	check := c.Args
	if check == nil || c.HasSubCommands() {
		return
	}
	c.Args = func(c *cobra.Command, args []string) error {
		err := check(c, args)
		if err == nil {
			return nil
		}
		names := argumentNames(c.Use)
		required := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return strings.HasPrefix(n, "[") })
		switch {
		case len(args) < len(required):
			return fmt.Errorf("%s is missing: %s", strings.TrimSuffix(required[len(args)], "..."), c.UseLine())
		case len(args) > len(names) && len(names) == 0:
			return fmt.Errorf("unexpected argument %q: %s accepts only flags", args[0], commandName(c))
		case len(args) > len(names):
			return fmt.Errorf("unexpected argument %q: the usage is %s (quote an argument that contains spaces)", args[len(names)], c.UseLine())
		}
		return err
	}
}

// argumentNames lists the arguments in a usage line such as "wait POINT...". If
// the line has several forms, it uses the first. It skips the values of flags.
func argumentNames(use string) []string {
	form, _, _ := strings.Cut(use, " | ")
	var out []string
	words := strings.Fields(form)[1:]
	for i, w := range words {
		if !strings.HasPrefix(w, "-") && (i == 0 || !strings.HasPrefix(words[i-1], "-")) {
			out = append(out, w)
		}
	}
	return out
}

// checkEmptyFlags refuses a flag with an empty value. In scripts, that is
// usually an unset variable; without the flag, the command would ask another
// process or use the latest checkpoint. cmdflag.AllowEmpty makes an exception.
func checkEmptyFlags(f *pflag.FlagSet) (err error) {
	nothing := map[string]string{"string": "", "stringSlice": "[]"}
	f.Visit(func(flag *pflag.Flag) {
		if text, ok := nothing[flag.Value.Type()]; ok && flag.Value.String() == text && !cmdflag.MayBeEmpty(flag) {
			err = fmt.Errorf("--%s is empty: give a value, or omit the flag", flag.Name)
		}
	})
	return err
}

// checkUnusedRouter refuses --router at a command that asks only nodes, unless a flag names the
// node too. The command would otherwise ask a default node, perhaps of another fleet.
func checkUnusedRouter(c *cobra.Command) error {
	f := c.Flags()
	if f.Changed("router") && f.Lookup("router").Hidden && !f.Changed("node") && !f.Changed("socket") {
		return fmt.Errorf("%s queries a node, not a router: use --node instead of --router", commandName(c))
	}
	return nil
}

// explainUnknownFlag suggests how to fix an unknown flag: the subcommand before
// it may be misspelt, or the command may ask another kind of process.
func explainUnknownFlag(c *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	name := unknown.GetSpecifiedName()
	switch {
	case c.HasSubCommands() && c.Flags().Arg(0) != "":
		return c.Args(c, c.Flags().Args())
	case c.Flags().Lookup("dev") != nil && (name == "node" || name == "socket"):
		return fmt.Errorf("%s queries a router, not a node: use --router instead of --%s", commandName(c), name)
	}
	return flagError(c, unknown)
}
