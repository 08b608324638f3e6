package sqltext_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

func TestSingleFindsTheEnd(t *testing.T) {
	for in, want := range map[string]string{
		"SELECT 1":                          "SELECT 1",
		"SELECT 1;":                         "SELECT 1",
		"SELECT ';' ; -- done; really":      "SELECT ';' ",
		"/* a; */ SELECT [;], \";\", `;` ;": "/* a; */ SELECT [;], \";\", `;` ",
		"SELECT 'it''s;';;":                 "SELECT 'it''s;'",
	} {
		if got, keyword, err := sqltext.Single(in); err != nil || got != want || keyword != "SELECT" {
			t.Errorf("%q: %q, %q, %v", in, got, keyword, err)
		}
	}
}

func TestSingleRefusesNoneOrSeveral(t *testing.T) {
	for sql, want := range map[string]string{
		"-- nothing":         "statement is empty",
		"; SELECT 1":         "statement is empty",
		"SELECT 1; SELECT 2": "a second one starts at: SELECT",
		"SELECT '\x00'":      "NUL byte",
		"CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; END": "CREATE TRIGGER is not allowed",
	} {
		if _, _, err := sqltext.Single(sql); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", sql, err, want)
		}
	}
}

func TestSplitKeepsParenthesesWholeAndTextDropsComments(t *testing.T) {
	var got []string
	for _, part := range sqltext.Split(sqltext.Lex("f(a,b)  /* , */ + 1, ',' -- ,\n, [x,y]"), ",") {
		got = append(got, sqltext.Text(part))
	}
	if want := []string{"f(a,b) + 1", "','", "[x,y]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMentionsFindsOnlyIdentifiers(t *testing.T) {
	for sql, want := range map[string]bool{
		"APP > 1": true, `t."app"`: true, "[App]": true, "apps": false, "'app'": false, "1 -- app": false, ":app": false,
	} {
		if got := sqltext.Mentions(sql, "app"); got != want {
			t.Errorf("%s: got %v", sql, got)
		}
	}
}

func TestUsesOfTheClockAreFound(t *testing.T) {
	for _, c := range []struct {
		sql                   string
		calls, tells, depends bool
	}{
		{"date(at)", false, false, false},
		{"strftime('%s', at)", false, false, false},
		{"date()", true, true, true},
		{"strftime('%s')", true, true, true},
		{"DateTime /* */ ('NOW')", true, true, true},
		{"date('n' || 'ow')", true, true, true},
		{"timediff(at, 'now')", true, true, true},
		{"state = 'now'", false, true, false},
		{"date(at, 'localtime')", false, false, true},
		{"CURRENT_DATE", false, false, true},
	} {
		got := [3]bool{sqltext.CallsForNow(c.sql), sqltext.TellsNow(c.sql), sqltext.DependsOnTime(c.sql)}
		if want := [3]bool{c.calls, c.tells, c.depends}; got != want {
			t.Errorf("%s: CallsForNow, TellsNow and DependsOnTime are %v, want %v", c.sql, got, want)
		}
	}
}
