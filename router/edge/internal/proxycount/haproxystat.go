package proxycount

import (
	"net/netip"
	"strconv"
	"strings"
)

// haproxyRow is the counters of one server, or of a backend without servers.
type haproxyRow struct {
	target Target

	answers, badAnswers uint64 // the latter have a status of 500 or above
	breaks              uint64 // tries that ended early, before or after the head of an answer
	unanswered          uint64 // the breaks that are taken to have come before it
}

func countNothing(string, netip.AddrPort, uint64, uint64) {}

// countHAProxy passes on how the lines of "show stat" differ from the rows before, and returns the new rows.
func countHAProxy(cfg Config, before map[string]haproxyRow, lines []string) map[string]haproxyRow {
	rows := map[string]haproxyRow{}
	r := csvRow{columns: map[string]int{}}
	previousBackend := ""
	for _, line := range lines {
		r.values = strings.Split(strings.TrimPrefix(line, "# "), ",") // a quoted text with a comma follows only the columns used here
		if strings.HasPrefix(line, "# ") {
			for i, name := range r.values {
				r.columns[name] = i
			}
			continue
		}
		backend := r.text("pxname")
		isSum := r.text("svname") == "BACKEND" && backend == previousBackend // it follows its servers
		previousBackend = backend
		name := backend + "/" + r.text("svname")
		old, known := before[name] // an old process has backends that the configuration no longer has
		if !known {
			old.target, known = cfg.Lookup(backend)
			old.target.Machine, _ = netip.ParseAddrPort(r.text("addr")) // a backend has none
		}
		if !known || isSum {
			continue
		}
		now := r.after(old)
		rows[name] = now
		failed := now.unanswered - old.unanswered
		if requests := growth(old.answers, now.answers) + failed; requests > 0 {
			cfg.Count(old.target.App, old.target.Machine, requests, growth(old.badAnswers, now.badAnswers)+failed)
		}
	}
	return rows
}

// csvRow is a line of "show stat".
type csvRow struct {
	columns map[string]int
	values  []string
}

// after returns the row that follows an older one.
func (r csvRow) after(old haproxyRow) haproxyRow {
	now := haproxyRow{target: old.target, unanswered: old.unanswered, badAnswers: r.sum("hrsp_5xx")}
	if !old.target.Machine.IsValid() { // HAProxy has answered itself
		now.answers = now.badAnswers
		return now
	}
	now.answers = r.sum("hrsp_1xx", "hrsp_2xx", "hrsp_3xx", "hrsp_4xx", "hrsp_5xx", "hrsp_other")
	now.breaks = r.sum("econ", "eresp", "wretr", "wredis", "cli_abrt")
	// HAProxy also counts a client that leaves a stream of events. So breaks are errors only as far as tries lack an answer.
	if tries, ended := r.sum("stot"), now.answers+old.unanswered; tries > ended {
		now.unanswered += min(growth(old.breaks, now.breaks), tries-ended)
	}
	return now
}

func (r csvRow) text(column string) string {
	if i, ok := r.columns[column]; ok && i < len(r.values) {
		return r.values[i]
	}
	return ""
}

func (r csvRow) sum(columns ...string) (sum uint64) {
	for _, column := range columns {
		n, _ := strconv.ParseUint(r.text(column), 10, 56) // an empty one is zero, and no sum overflows
		sum += n
	}
	return sum
}
