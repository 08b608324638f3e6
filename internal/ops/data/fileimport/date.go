package fileimport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Dates says how a file writes those values of DATE and TIMESTAMP columns that are neither ISO 8601
// nor Unix times. The zero value refuses them, because SQL would compare them wrongly.
type Dates string

// The forms of dates. All but KeepDates convert to ISO 8601.
const (
	DayFirst   Dates = "dmy"
	MonthFirst Dates = "mdy"
	YearFirst  Dates = "ymd"
	Excel      Dates = "excel" // serial numbers of the 1900 date system
	KeepDates  Dates = "keep"  // store every value as it is
)

// DateForms lists the forms of dates.
func DateForms() []string {
	return []string{string(DayFirst), string(MonthFirst), string(YearFirst), string(Excel), string(KeepDates)}
}

// Set implements pflag.Value.
func (d *Dates) Set(s string) error {
	if !slices.Contains(DateForms(), s) {
		return fmt.Errorf("want one of %s", strings.Join(DateForms(), ", "))
	}
	*d = Dates(s)
	return nil
}

// String implements pflag.Value.
func (d *Dates) String() string { return string(*d) }

// Type implements pflag.Value.
func (*Dates) Type() string { return "form" }

// datedSource checks and converts the dates of a source. One bad date ends Each, and so refuses the
// whole file: its other dates probably have the same form.
type datedSource struct {
	Source
	table Table
	dates Dates
}

// Each implements [Source].
func (s datedSource) Each(ctx context.Context, fn func(Row) error) error {
	if s.dates == KeepDates || !slices.ContainsFunc(s.table.Columns, s.table.holdsDates) {
		return s.Source.Each(ctx, fn)
	}
	return s.Source.Each(ctx, func(r Row) error {
		for i := 0; i < len(r.Values) && r.Err == nil; i++ {
			if !s.table.holdsDates(r.Columns[i]) {
				continue
			}
			v, err := s.dates.convert(r.Values[i])
			if v != r.Values[i] && v == (record.Value{}) && contains(s.table.Required, r.Columns[i]) {
				err = errors.New("is no date, and the column is NOT NULL: give a date, remove the row, or use --dates keep to store the empty text")
			}
			if err != nil {
				return exit.Usagef("%s, column %s: %.40q %w", r.Place, r.Columns[i], sqlvalue.Text(r.Values[i]), err)
			}
			r.Values[i] = v
		}
		return fn(r)
	})
}

var (
	isoForm = regexp.MustCompile(`^\d{4}-\d\d(-\d\d([T ]([01]\d|2[0-4]):[0-5]\d(:[0-6]\d(\.\d+)?)?( ?(Z|[+-]\d\d(:?\d\d)?))?( [A-Z]{3,5})?)?)?$`)

	// localForm has the three numbers of a date, and then the clock.
	localForm = regexp.MustCompile(`^(\d{1,4})[-/.] ?(\d{1,2})[-/.] ?(\d{1,4})\.?(?:,? +(.+))?$`)
)

// maxSerial is a day of the year 2173 in Excel. Larger numbers are Unix times or Julian days.
const maxSerial = 100_000

// convert returns the value to store. Its error continues a sentence that begins with the value.
func (d Dates) convert(v record.Value) (record.Value, error) {
	text := strings.TrimSpace(sqlvalue.Text(v))
	if v == (record.Value{}) || text == "" { // the empty text would be earlier than every date
		return record.Value{}, nil
	}
	if isISO(text) {
		return record.Of(text), nil
	}
	if iso, ok := d.read(text); ok {
		return record.Of(iso), nil
	}
	if _, serial := Excel.read(text); !serial && numberForms['.'].MatchString(text) && !strings.Contains(text, ",") {
		return v, nil
	}
	return v, d.refusal(text)
}

func isISO(text string) bool {
	if !isoForm.MatchString(text) {
		return false
	}
	n := min(len(text), len(time.DateOnly))
	_, err := time.Parse(time.DateOnly[:n], text[:n])
	return err == nil
}

// refusal says which forms can read a text, and what each makes of it.
func (d Dates) refusal(text string) error {
	var ways []string
	for _, form := range []Dates{DayFirst, MonthFirst, YearFirst, Excel} {
		if iso, ok := form.read(text); ok {
			ways = append(ways, fmt.Sprintf("--dates %s if it means %s", form, iso))
		}
	}
	cause := "is not an ISO date, so SQL would compare it wrongly"
	if d != "" {
		cause = "does not fit --dates " + string(d)
	}
	if ways == nil {
		return errors.New(cause + ": write it as 2026-01-31 or 2026-01-31 14:30:00, leave it empty for no date, or use --dates keep to store it as it is")
	}
	return fmt.Errorf("%s: use %s, or --dates keep to store it as it is", cause, strings.Join(ways, ", "))
}

// read converts a text of this form to ISO 8601.
func (d Dates) read(text string) (iso string, ok bool) {
	if d == Excel {
		return readSerial(text)
	}
	m := localForm.FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	var date string
	switch d {
	case DayFirst:
		date = m[3] + "-" + m[2] + "-" + m[1]
	case MonthFirst:
		date = m[3] + "-" + m[1] + "-" + m[2]
	case YearFirst:
		date = m[1] + "-" + m[2] + "-" + m[3]
	}
	day, err := time.Parse("2006-1-2", date) // refuses a year of two digits, whose century would be a guess
	if err != nil {
		return "", false
	}
	clock, ok := readClock(m[4])
	return day.Format(time.DateOnly) + clock, ok
}

// readClock returns a time of day as it follows an ISO date.
func readClock(text string) (iso string, ok bool) {
	text = strings.NewReplacer(" ", "", "\u202f", "").Replace(strings.ToUpper(text))
	for _, layout := range []string{"15:04", "15:04:05", "3:04PM", "3:04:05PM"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at.Format(" 15:04:05.999999999"), true
		}
	}
	return "", text == ""
}

// readSerial converts Excel's number of days. Its fraction is the time of day.
func readSerial(text string) (iso string, ok bool) {
	days, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
	if err != nil || strings.Trim(text, "0123456789.,") != "" || days < 1 || days >= maxSerial {
		return "", false
	}
	if days < 60 { // Excel counts 29 February 1900, which did not exist
		days++
	}
	const day = 24 * 60 * 60
	at := time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC).Add(time.Duration(math.Round(days*day)) * time.Second)
	return strings.TrimSuffix(at.Format(time.DateTime), " 00:00:00"), true
}
