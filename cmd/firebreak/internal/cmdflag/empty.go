package cmdflag

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const emptyAllowed = "firebreak-empty-allowed"

// AllowEmpty marks flags for which an empty value means the same as no flag.
func AllowEmpty(c *cobra.Command, flags ...string) {
	for _, name := range flags {
		if err := c.Flags().SetAnnotation(name, emptyAllowed, []string{"true"}); err != nil {
			panic(err) // only for a flag that was not registered before
		}
	}
}

// MayBeEmpty reports whether AllowEmpty has marked a flag.
func MayBeEmpty(f *pflag.Flag) bool { return f.Annotations[emptyAllowed] != nil }
