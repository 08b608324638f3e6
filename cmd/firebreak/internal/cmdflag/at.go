package cmdflag

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// At adds the flag --at, which selects a checkpoint by its time.
func At(c *cobra.Command, text *string) {
	c.Flags().StringVar(text, "at", "", "a time such as 2006-01-02T15:04:05Z, or how long ago, such as 10m (default: the latest checkpoint)")
}

// ParseAt parses the value of --at. An empty value gives the zero time.
func ParseAt(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	return parseMoment(text, time.Now())
}

// parseMoment parses a time, or a duration before now.
func parseMoment(text string, now time.Time) (time.Time, error) {
	var ago time.Duration
	if (positive{&ago}).Set(strings.TrimSuffix(text, " ago")) == nil {
		return now.Add(-ago), nil
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return at, fmt.Errorf("--at %q: want a time with its zone, such as 2006-01-02T15:04:05Z, or how long ago, such as 10m", text)
	}
	return at, nil
}

// ParsePast parses a value of --at that is a time before now, or a duration before now.
func ParsePast(text string, now time.Time) (time.Time, error) {
	at, err := parseMoment(text, now)
	if at.After(now.Add(time.Minute)) { // the time may be from a node, whose clock differs
		return at, fmt.Errorf("--at %s is in the future: it is %s, so check the time zone", text, now.UTC().Format(time.RFC3339))
	}
	return at, err
}
