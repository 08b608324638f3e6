package sqladvice

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// A column of times may hold any format, so its first rows must tell which.
const (
	sampledRows    = 100 // of each column, in each region
	sampledColumns = 8
)

// minUnixTime is a second of the year 2001. A smaller constant is not taken for a time.
const minUnixTime = 1_000_000_000

// column is a column of a table. Both names are in lower case.
type column struct{ table, name string }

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

// fits reports whether a constant of this format compares correctly with stored times.
func (f format) fits(stored format, ordered bool) bool {
	switch {
	case f.number || stored.number:
		return f.number == stored.number
	case ordered && f.separator == "": // a date sorts before every time of its day
		return true
	case ordered && stored.separator == "": // but not before its own midnight
		return !f.midnight
	}
	return f.separator == stored.separator && (f.zone == stored.zone || ordered && f.zone == "")
}

// aboutTime returns the warning for a comparison with a column that has these values, or "".
func aboutTime(c pgrewrite.Comparison, samples []record.Value) string {
	constant, isTime := formatOf(c.Constant)
	i := slices.IndexFunc(samples, func(v record.Value) bool {
		stored, ok := formatOf(v)
		return ok && !constant.fits(stored, c.Ordered)
	})
	if !isTime || i < 0 {
		return ""
	}
	name := oneLine(c.Expression)
	remedy := "SQLite compares them as text. Put datetime() around both sides."
	switch {
	case samples[i].Type != record.Text:
		remedy = "In SQLite, every number is less than every text. Give a number, such as unixepoch('2026-01-31') for seconds."
	case constant.number:
		remedy = fmt.Sprintf("In SQLite, every number is less than every text. Compare unixepoch(%.60s), which is in seconds.", name)
	}
	return fmt.Sprintf("%.60s holds times such as %.40s, but is compared with a time of another format. %s", name, sqlvalue.Text(samples[i]), remedy)
}

// readSamples returns the first values of the compared columns that are declared as times.
func readSamples(ctx context.Context, comparisons []pgrewrite.Comparison, read Reader) map[column][]record.Value {
	var columns []column
	var selects []string
	for _, c := range comparisons {
		one := column{c.Table, c.Column}
		if !c.Type.IsTime() || c.Table == "" || slices.Contains(columns, one) || len(columns) == sampledColumns {
			continue
		}
		selects = append(selects, fmt.Sprintf("SELECT %d, v FROM (SELECT t.%s AS v FROM %s AS t LIMIT %d) WHERE length(v) <= 40",
			len(columns), schema.Quote(one.name), schema.Quote(one.table), sampledRows))
		columns = append(columns, one)
	}
	if columns == nil {
		return nil
	}
	rows, _ := read(ctx, Statement{SQL: strings.Join(selects, " UNION ALL ")})
	samples := map[column][]record.Value{}
	for _, row := range rows {
		if len(row) == 2 && row[0].Int >= 0 && row[0].Int < int64(len(columns)) {
			samples[columns[row[0].Int]] = append(samples[columns[row[0].Int]], row[1])
		}
	}
	return samples
}
