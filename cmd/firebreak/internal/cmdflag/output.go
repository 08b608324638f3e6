package cmdflag

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// Output adds the flag --output, and --json as short for one of its values. It needs two or more
// formats. The first is the default.
func Output(c *cobra.Command, into *string, formats ...string) {
	last := len(formats) - 1
	value := format{into, formats, strings.Join(formats[:last], ", ") + " or " + formats[last]}
	*into = formats[0]
	c.Flags().VarP(value, "output", "o", "output format: "+value.choices)
	Offer(c, "output", formats...)
	c.Flags().BoolFunc("json", "the same as -o json", func(text string) error {
		on, err := strconv.ParseBool(text)
		if on {
			*into = "json"
		}
		return err
	})
}

// format is the pflag.Value of --output.
type format struct {
	chosen  *string
	all     []string
	choices string // all, in words
}

func (f format) Set(s string) error {
	if !slices.Contains(f.all, s) {
		return errors.New("want " + f.choices)
	}
	*f.chosen = s
	return nil
}

func (f format) String() string { return *f.chosen }

func (format) Type() string { return "format" }
