package sqladvice

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// minUnixTime is a second of the year 2001. A smaller constant is not taken for a time.
const minUnixTime = 1_000_000_000

// format is what decides whether two times compare correctly as they are stored.
type format struct {
	number    bool
	separator string // between the date and the clock; empty for a date alone
	zone      string // as written
	midnight  bool
}

var timeText = regexp.MustCompile(`^\d{4}-\d\d-\d\d(?:([T ])([\d:.]+)(.*))?$`)

// formatOf returns the format of a value; false if it is no time.
func formatOf(v record.Value) (format, bool) {
	if v.Type != record.Text {
		return format{number: true}, v.Int >= minUnixTime || v.Type == record.Real
	}
	m := timeText.FindStringSubmatch(v.Data)
	if m == nil {
		return format{}, false
	}
	return format{separator: m[1], zone: m[3], midnight: strings.Trim(m[2], "0:.") == ""}, true
}

// declaredFormat returns the format of a column of times, if its default or its type tells it.
func declaredFormat(t pgvalue.Type, defaultSQL string) (format, bool) {
	if !t.IsTime() {
		return format{}, false
	}
	if f, ok := formatOf(pgrewrite.Example(defaultSQL)); ok || t != pgvalue.Date {
		return f, ok
	}
	return formatOf(record.Of(time.DateOnly))
}

// fits reports whether a constant of this format sorts correctly among stored times.
func (f format) fits(stored format) bool {
	switch {
	case f.number || stored.number:
		return f.number == stored.number
	case f.separator == "": // a date sorts before every time of its day
		return true
	case stored.separator == "": // but not before its own midnight
		return !f.midnight
	}
	return f.separator == stored.separator && (f.zone == stored.zone || f.zone == "")
}

// aboutTime returns what may be wrong with a comparison of a time, or "". A read may have a parameter,
// which usually has the format that its program stores, and a date, which fits all formats of text.
func (r review) aboutTime(c pgrewrite.Comparison) string {
	constant, isTime := formatOf(c.Constant)
	isText := c.Constant.Type == record.Text
	stored, declared := r.formats[[2]string{c.Table, c.Column}]
	isDate := isText && constant.separator == ""
	switch {
	case !c.Ordered, isTime && declared && constant.fits(stored), c.Constant == record.Int(0), c.Constant.Type == record.Null:
		return ""
	case !isTime && !isText && (r.writes || c.Parameter == 0):
		return fmt.Sprintf("is a time, but is compared with the number %.40s: give a time in single quotes, such as '2026-01-31'; "+
			"if the column holds such numbers, write CAST(%.80s AS NUMERIC)", c.Other, c.Expression)
	case !r.writes && (!isTime || c.Parameter > 0 || !declared && isDate):
		return ""
	case !isTime && !isNumeral(c.Constant.Data):
		return fmt.Sprintf("is a time, but is compared with %.40q: give a time such as '2026-01-31 14:30:00'", c.Constant.Data)
	}
	text := fmt.Sprintf("may hold times of another format than %.80[2]s, and SQLite compares them as they are stored: "+
		"write julianday(%.80[1]s, 'auto') and julianday(%.80[2]s, 'auto')", c.Expression, c.Other)
	if declared && constant.number != stored.number {
		return text
	}
	as := "NUMERIC"
	if isTime && isText {
		as = "TEXT"
	}
	return text + fmt.Sprintf("; if all rows have that format, write CAST(%.80s AS %s) instead, which can use an index", c.Other, as)
}
