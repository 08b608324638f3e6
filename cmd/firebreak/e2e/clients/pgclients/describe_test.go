//go:build integration

package pgclients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// descriptions has psql's backslash commands, and a regular expression for the output of each.
// The output has commas between the cells of a table, and no indentation.
var descriptions = []struct{ command, want string }{
	{`\dt`, `\npublic,Größe "x",table,me\npublic,bulk,table,me\npublic,crates,table,me\n`},
	{`\dt+`, `\npublic,crates,table,me,permanent,heap,,\n`},
	{`\dt cra*`, `\npublic,crates,table,me\n\(1 row\)`},
	{`\dv`, `\npublic,fleet_current,view,me\n\(1 row\)`},
	{`\d`, `\npublic,crates,table,me\n.*public,fleet_current,view,me\n`},
	{`\d+`, `\npublic,crates,table,me,permanent,heap,,\n.*public,fleet_current,view,me,permanent,,,\n`},
	{`\d crates`, `\nid,text,,not null,\nlabel,text,,not null,''\nslots,bigint,,,12\nkilos,double precision,,,\nphoto,bytea,,,\n` + cratesFooter + `$`},
	{`\d+ crates`, `\nlabel,text,,not null,'',extended,,,\nslots,bigint,,,12,plain,,,\n.*` + cratesFooter + `Access method: heap\n$`},
	{`\d public."Größe ""x"""`, `\nKey,bigint,,not null,\norder,text,,not null,\na b,text,,,\n.*PRIMARY KEY, btree \("order", "Key"\)\n$`},
	{`\d crates_label`, `\nlabel,text,yes,label\nslots,bigint,yes,slots\nbtree, for table "public.crates"\n$`},
	{`\di`, `\npublic,crates_label,index,me,crates\npublic,crates_pkey,index,me,crates\n`},
	{`\di+`, `\npublic,crates_label,index,me,crates,permanent,btree,,\n`},
	{`\dn`, `\npublic,me\n\(1 row\)`},
	{`\dn+`, `\npublic,me,,\n\(1 row\)`},
	{`\l`, `\nfleet,me,UTF8,(C,C,,libc|libc,C,C,,),\n\(1 row\)`},
	{`\l+`, `\nfleet,me,UTF8,(C,C,,libc|libc,C,C,,),,,pg_default,\n\(1 row\)`},
	{`\du`, `\nme,(,\{\})?\n$`},
	{`\dp`, `\npublic,crates,table,,,\n`},
	{`\df`, `\(0 rows\)`},
	{`\dT`, `\(0 rows\)`},
	{`\dx`, `\(0 rows\)`},
}

const cratesFooter = `Indexes:
"crates_pkey" PRIMARY KEY, btree \(id\)
"crates_label" btree \(label, slots DESC\)
Check constraints:
"crates_check1" CHECK \(slots > 0\)
`

// completions has lines with the Tab key, and output that only the completed line gives.
var completions = []struct{ name, keys, want string }{
	{"table", "SELECT sum(kilos) FROM pe\t;", "6.75"},
	{"schema and table", "\\dt pub\tpe\t", "public|pets|table"},
	{"column", "SELECT * FROM pets WHERE ki\t > 3;", "cat|4|4.5"},
	{"index", "\\d crates_l\t", "slots|bigint|yes"},
}

// psqlReadsTheCatalog runs the system's psql and psql 18, because their statements differ.
func (w *world) psqlReadsTheCatalog(t *testing.T) {
	for name, program := range map[string]string{"system": "psql", "18": installed + "/conda/bin/psql"} {
		t.Run(name, func(t *testing.T) {
			path := need.Program(t, program)
			t.Run("describes", func(t *testing.T) { w.describe(t, path) })
			t.Run("completes", func(t *testing.T) { w.complete(t, path) })
		})
	}
}

func (w *world) describe(t *testing.T, psql string) {
	for _, d := range descriptions {
		cmd := exec.CommandContext(t.Context(), psql, plain(w.node), "--no-psqlrc", "--no-align", "--field-separator=,", "-c", d.command)
		cmd.Env = append(environment(), "LC_ALL=C.UTF-8")
		r := exectest.Run(t, cmd)
		out := strings.ReplaceAll(r.Out, "\n    ", "\n")
		if r.Code != 0 || r.Err != "" || !regexp.MustCompile("(?s)"+d.want).MatchString(out) {
			t.Errorf("%s: %v\nwant %s", d.command, r, d.want)
		}
	}
}

// complete runs psql in a pseudo-terminal, because psql completes nothing in a pipe.
func (w *world) complete(t *testing.T, psql string) {
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	for _, c := range completions {
		cmd := exec.CommandContext(ctx, need.Program(t, "python3"), "-c", "import pty, sys; pty.spawn(sys.argv[1:])",
			psql, plain(w.node), "--no-psqlrc", "-At", "--pset=pager=off")
		cmd.Env = append(environment(), "LC_ALL=C.UTF-8", "TERM=dumb", "INPUTRC="+os.DevNull, "PSQL_HISTORY="+filepath.Join(t.TempDir(), "history"))
		cmd.Stdin = strings.NewReader(c.keys + "\n\\q\n")
		if r := exectest.Run(t, cmd); !strings.Contains(r.Out, c.want) {
			t.Errorf("%s: %v\nwant %s", c.name, r, c.want)
		}
	}
}
