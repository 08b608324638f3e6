package judge

import (
	"fmt"
	"slices"
	"sync"
)

// Log keeps all results in memory. The zero value is an empty log. Safe for concurrent use.
type Log struct {
	mu      sync.Mutex
	results Results
}

// Record appends a result. Pass it to Run or Start.
func (l *Log) Record(r Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.results = append(l.results, r)
}

// Results returns the results so far. The caller must not change them.
func (l *Log) Results() Results {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.results)
}

// Results are in the order in which their requests ended.
type Results []Result

// Where returns the results that match.
func (rs Results) Where(match func(Result) bool) (matching Results) {
	for _, r := range rs {
		if match(r) {
			matching = append(matching, r)
		}
	}
	return matching
}

// Check returns the first error of Result.Check.
func (rs Results) Check() error {
	for _, r := range rs {
		if err := r.Check(); err != nil {
			return err
		}
	}
	return nil
}

// Counts has the number of requests, and how many of them got each verdict.
type Counts struct {
	Requests, Failed, Slow, LeftRegion, WrongApp int
}

// Count counts the verdicts.
func (rs Results) Count() Counts {
	return Counts{
		Requests:   len(rs),
		Failed:     len(rs.Where(Result.Failed)),
		Slow:       len(rs.Where(Result.Slow)),
		LeftRegion: len(rs.Where(Result.LeftRegion)),
		WrongApp:   len(rs.Where(Result.WrongApp)),
	}
}

func (c Counts) String() string {
	return fmt.Sprintf("%d requests: %d failed, %d were slow, %d left their region, %d reached the wrong app",
		c.Requests, c.Failed, c.Slow, c.LeftRegion, c.WrongApp)
}
