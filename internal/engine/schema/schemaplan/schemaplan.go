// Package schemaplan computes what a load of schema files changes: the difference
// between the files and what this node last loaded, as definitions to write.
// It ignores schema files that other nodes have loaded. So an old file on one node
// does not undo the changes of others. Only DROP TABLE drops a table: one that no
// file defines stays. Definitions are compared by their tokens, so another spelling
// is no change.
//
// Some changes would have to rewrite every row, or could have different results
// on different nodes. A rule refuses them, whatever the tables contain.
package schemaplan

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
)

// Act is the kind of a step.
type Act string

// The kinds of steps.
const (
	CreateTable  Act = "create table"
	DropTable    Act = "drop table"
	AddColumn    Act = "add column"
	DropColumn   Act = "drop column"
	AddComputed  Act = "add generated column"
	DropComputed Act = "drop generated column"
	CreateIndex  Act = "create index"
	DropIndex    Act = "drop index"
	CreateLocal  Act = "create local table"
	DropLocal    Act = "drop local table"
	Settle       Act = "settle conflict" // confirms the definition in effect against one that was made apart
)

// AddOf and DropOf return the kind of step that adds or drops a part of a
// table.
var (
	AddOf  = map[schemarecord.What]Act{schemarecord.Column: AddColumn, schemarecord.Generated: AddComputed, schemarecord.Index: CreateIndex}
	DropOf = map[schemarecord.What]Act{schemarecord.Column: DropColumn, schemarecord.Generated: DropComputed, schemarecord.Index: DropIndex}
)

// Step is one change.
type Step struct {
	Act         Act
	Table, Name string       // Name is empty if the step is about the whole table
	SQL         string       // equivalent SQL, for people
	Local       schema.Table // for local tables: the table
}

// Note explains a difference between a table and its file that the load leaves
// as it is, and how to resolve it.
type Note struct{ Table, Text string }

func (n Note) String() string { return "table " + n.Table + ": " + n.Text }

// Load describes the schema files and the state of the node that loads them.
type Load struct {
	Files  []schema.Table
	Loaded []schema.Table    // tables of the files that the node loaded last, and Plan.Kept of that load
	First  bool              // the node has never loaded files: existing tables stay as they are
	Whole  bool              // by a command: apply the files even where another node has changed or dropped something since
	Drop   []string          // tables to drop; without Whole only those in Loaded, because the statement may be old
	Now    *schemarecord.Set // definitions that the node has received

	Overruled []schemarecord.TableChange // changes that the node has seen, and that Now has overruled
}

// Plan is the result of comparing files with a node's schema.
type Plan struct {
	Steps   []Step
	Define  []schemarecord.Definition // definitions to write, one per changed table
	Notes   []Note
	Kept    []schema.Table // tables of earlier loads that no file defines, and that stay
	Missing []Note         // one for each of these, and for each other table of the region that no file defines
	Hash    string         // hash of the files and the steps: equal if the same files cause the same changes
}

// Make computes the plan for a load. If something is refused, the error joins a
// [schema.Refusal] for each reason, and nothing of the files may be loaded.
func Make(l Load) (Plan, error) {
	written := l.Files
	l = l.respelled()
	d := &differ{Load: l, next: l.Now}
	names := map[string]bool{}
	for _, list := range [][]schema.Table{l.Loaded, l.Files} {
		for _, t := range list {
			if !names[t.Name] {
				names[t.Name] = true
				d.table(find(l.Loaded, t.Name), find(l.Files, t.Name))
			}
		}
	}
	for _, name := range l.Drop {
		if now, there := d.next.Named(name); there && l.Whole {
			d.drop(now.Table, DropTable)
		}
	}
	if l.Whole {
		d.settle()
	}
	if len(d.errs) == 0 {
		d.checkResult()
	}
	if len(d.errs) > 0 {
		return Plan{}, errors.Join(d.errs...)
	}
	d.plan.Hash = hash(written, d.plan.Steps)
	return d.plan, nil
}

func hash(files []schema.Table, steps []Step) string {
	h := sha256.New()
	var texts []string
	for _, t := range files {
		text := strings.Join(t.Local, ";\n")
		if t.Kind != 0 {
			text = t.Source()
		}
		texts = append(texts, text)
	}
	slices.Sort(texts)
	for _, s := range steps {
		texts = append(texts, string(s.Act), s.Table, s.Name, s.SQL)
	}
	for _, text := range texts {
		_, _ = fmt.Fprintf(h, "%d %s", len(text), text)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

func find(tables []schema.Table, name string) *schema.Table {
	for i := range tables {
		if tables[i].Name == name {
			return &tables[i]
		}
	}
	return nil
}
