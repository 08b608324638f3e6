package schema

import (
	"fmt"
	"strings"
)

// Rule is the name of a rule for schemas. docs/reference/limits.md names each rule;
// its refusal says what is wrong and what to write instead.
type Rule string

// The rules for schema files.
const (
	RuleStatement    Rule = "statement"     // a statement that schema files must not contain
	RuleSyntax       Rule = "syntax"        // SQLite refuses it
	RuleName         Rule = "name"          // reserved, taken or unusable names
	RuleMark         Rule = "mark"          // an invalid `-- firebreak:` comment
	RuleNoKey        Rule = "no-key"        // no primary key
	RuleNullableKey  Rule = "nullable-key"  // a key column that may be NULL
	RuleChosenKey    Rule = "chosen-key"    // AUTOINCREMENT, or a key that SQLite would choose
	RuleRealKey      Rule = "real-key"      // REAL in a key
	RuleKeyCollation Rule = "key-collation" // a collation other than BINARY in a key
	RuleOwner        Rule = "owner-column"  // the owner column is not the first key column, or not TEXT
	RuleRank         Rule = "rank-columns"  // rank columns that are missing or may be NULL
	RuleUnique       Rule = "unique"        // UNIQUE on other columns than the key
	RuleForeignKey   Rule = "foreign-key"   // REFERENCES, FOREIGN KEY
	RuleConflict     Rule = "on-conflict"   // ON CONFLICT in a constraint
	RuleTime         Rule = "time"          // a CHECK, generated column or index that uses the current time
	RuleColumns      Rule = "columns"       // too many columns
	RuleColumnType   Rule = "column-type"   // a type that cannot be reproduced in a definition
	RuleDefault      Rule = "default"       // a default that does not fit the column's type
	RuleView         Rule = "view"          // CREATE VIEW
	RuleTrigger      Rule = "trigger"       // CREATE TRIGGER
	RuleDropIndex    Rule = "drop-index"    // DROP INDEX without IF EXISTS, or of an index that the files create
)

// Refusal explains why something is refused.
type Refusal struct {
	Rule   Rule
	Line   int    // in the file; zero if unknown
	Table  string // empty if the refusal is not about a table
	Why    string
	Remedy string // what to do instead; empty if that is obvious
}

func (r *Refusal) Error() string {
	var b strings.Builder
	if r.Line > 0 {
		fmt.Fprintf(&b, "line %d: ", r.Line)
	}
	if r.Table != "" {
		fmt.Fprintf(&b, "table %s: ", r.Table)
	}
	b.WriteString(r.Why)
	if r.Remedy != "" {
		b.WriteString(": " + r.Remedy)
	}
	fmt.Fprintf(&b, " (rule %s)", r.Rule)
	return b.String()
}
