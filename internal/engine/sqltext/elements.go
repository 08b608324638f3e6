package sqltext

// ElementsBefore and ElementsAfter enclose an expression for a JSON list, and make it a SELECT of
// the list's elements. An element that is itself a list holds a blob in hexadecimal. The subquery
// keeps the columns of json_each from hiding a column that is the list.
const (
	ElementsBefore = "SELECT iif(type = 'array', unhex(value ->> 0), value) FROM (SELECT "
	ElementsAfter  = " AS list), json_each(list)"
)
