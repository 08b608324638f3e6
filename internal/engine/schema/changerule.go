package schema

// The rules for changes of existing tables. They do not depend on the rows of a
// table, because the rows of one node must not decide what the others may do.
const (
	RuleNewNotNull      Rule = "new-not-null"           // a new column that is NOT NULL without a constant default
	RuleNewExpression   Rule = "new-expression-default" // a new column whose default is an expression
	RuleNewStored       Rule = "new-stored"             // a new generated column that is STORED
	RuleCheckChange     Rule = "check-change"           // a CHECK added to or removed from an existing table
	RuleColumnChange    Rule = "column-change"          // another type, default, collation or NOT NULL of an existing column
	RuleGeneratedChange Rule = "generated-change"       // another expression of an existing generated column
	RuleKeyChange       Rule = "key-change"             // another key of an existing table
	RuleKindChange      Rule = "kind-change"            // an existing table changes between owned, shared and local
	RuleOptionChange    Rule = "option-change"          // another STRICT or WITHOUT ROWID of an existing table
	RuleColumnUsed      Rule = "column-used"            // a dropped column that something else uses
	RuleNameTaken       Rule = "name-taken"             // a name that another table or index has
	RuleLocalChange     Rule = "local-change"           // another statement of an existing local table
	RuleRanked          Rule = "ranked"                 // a ranked table in a user's schema
	RuleNumber          Rule = "number"                 // a definition that a later release has written, or too many changes of one table
	RuleLimit           Rule = "limit"                  // too many tables, columns or indexes
)
