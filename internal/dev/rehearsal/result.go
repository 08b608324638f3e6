package rehearsal

import (
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
)

// MaxAge is the promised bound on the age of an answer during an upgrade.
const MaxAge = 15 * time.Second

// Result is what one roll did. Its keys are a contract: see `firebreak dev upgrade --help`.
type Result struct {
	From        string   `json:"from"` // version
	To          string   `json:"to"`
	Seconds     float64  `json:"duration_s"`
	Restarts    int      `json:"restarts"`
	AwaySeconds float64  `json:"longest_restart_s"` // from the signal until the process is ready
	Unknown     int      `json:"unknown_messages"`  // that nodes of version From skipped
	Requests    Requests `json:"requests"`
	Answers     Answers  `json:"answers"`
	Rows        Rows     `json:"rows"`
}

// Requests counts the requests through the edges.
type Requests struct {
	Sent         int    `json:"sent"`
	Failed       int    `json:"failed"`
	Excused      int    `json:"excused"` // timed out while this process itself hardly ran
	WrongMachine int    `json:"wrong_machine"`
	Failure      string `json:"-"` // describes the first that failed
}

// Answers counts the writes and queries at region nodes and routers.
type Answers struct {
	Calls         int     `json:"calls"`
	Failed        int     `json:"failed"`
	Partial       int     `json:"partial"`  // a router answered with all regions, and did not call that complete
	OldestSeconds float64 `json:"oldest_s"` // age of the oldest acknowledged write that an answer lacked
	Failure       string  `json:"-"`        // describes the first that failed
}

// Rows counts the rows after a roll.
type Rows struct {
	Live     int `json:"live"`
	Lost     int `json:"lost"` // summed over the nodes that lack them
	Deleted  int `json:"deleted"`
	Returned int `json:"returned"` // summed over the nodes that show them
}

// Checks judges a roll. A count of zero fails too: such a roll shows nothing.
func (r Result) Checks() []devfleet.Check {
	check := func(what string, ok bool, failure, format string, args ...any) devfleet.Check {
		c := devfleet.Check{Name: "up: " + what, OK: ok, Detail: fmt.Sprintf(format, args...)}
		if !ok && failure != "" {
			c.Detail += "; first failure: " + failure
		}
		return c
	}
	q, a, rows := r.Requests, r.Answers, r.Rows
	return []devfleet.Check{
		check("requests", q.Sent > 0 && q.Failed == 0 && q.WrongMachine == 0, q.Failure,
			"%d sent through the edges, %d failed, %d went to a wrong machine", q.Sent, q.Failed, q.WrongMachine),
		check("answers", a.Calls > 0 && a.Failed == 0 && a.OldestSeconds <= MaxAge.Seconds(), a.Failure,
			"%d writes and queries, %d failed; the stalest answer was %.2f s old", a.Calls, a.Failed, a.OldestSeconds),
		check("rows", rows.Live > 0 && rows.Lost == 0 && rows.Returned == 0, "",
			"%d of %d rows were lost, %d of %d deleted rows came back", rows.Lost, rows.Live, rows.Returned, rows.Deleted),
		check("messages", r.Unknown == 0, "", "nodes running %s skipped %d messages of an unknown type", r.From, r.Unknown),
	}
}

// CheckCatalogs judges how long new machines took from their commit to a catalog.
func CheckCatalogs(s propagation.Summary) devfleet.Check {
	if s.Count == 0 {
		return devfleet.Check{Name: "catalogs", Detail: "No new machine reached a catalog"}
	}
	slowest := time.Duration(*s.Max * float64(time.Millisecond))
	return devfleet.Check{
		Name: "catalogs", OK: s.Unseen == 0 && slowest <= MaxAge,
		Detail: fmt.Sprintf("%d of %d new machines reached a catalog, the slowest after %.2f s", s.Count, s.Count+s.Unseen, slowest.Seconds()),
	}
}
