package template

import (
	"fmt"
	"time"
)

// every returns the start of the current period, and has the template rendered again in the next one. A
// template that prints it gets a reload in each period, which repairs what others have changed.
func (p *pass) every(period string) (string, error) {
	d, err := time.ParseDuration(period)
	if err != nil || d < pollEvery {
		return "", fmt.Errorf("%q: want a duration of at least %v, such as 1m", period, pollEvery)
	}
	start := time.Now().Truncate(d)
	p.outdated = append(p.outdated, func() bool { return time.Since(start) >= d })
	return start.UTC().Format(time.RFC3339), nil
}
