package cmdflag

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
)

// At adds the flag --at, which selects a checkpoint by its time.
func At(c *cobra.Command, text *string) {
	c.Flags().StringVar(text, "at", "", "point in time, such as 2006-01-02T15:04:05Z (default: the latest checkpoint)")
}

// ParseAt parses the value of --at. An empty value gives the zero time.
func ParseAt(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return at, fmt.Errorf("--at %q: want a time such as 2006-01-02T15:04:05Z", text)
	}
	return at, nil
}
