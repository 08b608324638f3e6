package pgrewrite

import (
	"cmp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The functions of SQLite whose results have one type.
var (
	integerFunctions = setOf("changes count dense_rank instr json_array_length json_valid last_insert_rowid length ntile octet_length " +
		"rank row_number unicode")
	realFunctions = setOf("avg cume_dist exp julianday ln log log10 log2 percent_rank pi pow power random sqrt total")
	textFunctions = setOf("char concat concat_ws date datetime format group_concat hex json json_array json_group_array json_group_object " +
		"json_object json_type lower ltrim printf quote replace rtrim strftime string_agg time trim typeof upper")
	blobFunctions = setOf("randomblob unhex zeroblob")
)

var (
	roundingFunctions = setOf("ceil ceiling floor round sign trunc")
	partialFunctions  = setOf("acos acosh asin atanh ln log log10 pow power sqrt") // outside of their domain, SQLite gives NULL
)

var (
	checkPlace = "iif(@ GLOB '*[^0-9]*', " + fail(badPlace) + ", @)"
	roundFloat = "iif(abs(@) < 2e15, " + roundToEven + ", @)"
)

// function translates a call, if SQLite has PostgreSQL's function with another meaning.
func (x *translation) function(s span) (err error) {
	function, args := x.call(s)
	switch {
	case function == "mod":
		return sqlstate.NotSupported.Errorf("mod() is not supported").WithHint("Write a %% b.")
	case function == "format":
		return sqlstate.NotSupported.Errorf("format() is not supported").WithHint("Use || or SQLite's printf().")
	case function == "random":
		x.wrap(s, "((@ & 9007199254740991) / 9007199254740992.0)")
	case function == "concat", function == "concat_ws":
		for _, arg := range args {
			err = cmp.Or(err, x.requireText(arg))
		}
	case function == "substr", function == "substring":
		for _, arg := range args[1:] {
			x.wrap(arg, fill(checkPlace, "(@)"))
		}
	case (function == "min" || function == "max") && len(args) == 1, function == "count" && x.is(s.from+2, "DISTINCT"):
		return x.sortKey(args[0], args[0], false)
	case function == "sum", function == "avg", function == "abs", roundingFunctions[function], partialFunctions[function]:
		x.numberFunction(s, function, args)
		return x.requireNumber(args[0])
	}
	return err
}

func (x *translation) numberFunction(s span, function string, args []span) {
	switch {
	case function == "round" && len(args) == 2: // by the decimal digits; in binary, 2.675 is a little less than that
		x.wrapWith(s, func(sql string) string {
			unit := "pow(10, " + x.render(args[1]) + ")"
			scaled := "(" + x.render(args[0]) + ") * " + unit
			return "iif(abs(" + scaled + ") < 1e15, round(printf('%.15g', " + scaled + ")) / " + unit + ", " + sql + ")"
		})
	case function == "round" && x.originOf(args[0])&fromFloat != 0:
		x.wrap(args[0], fill(roundFloat, "(@)"))
	case function == "sum" && x.originOf(s)&fractional == fromNumeric:
		x.wrap(s, asDecimal)
	case partialFunctions[function]:
		x.wrapWith(s, func(sql string) string {
			given := "(" + x.render(args[0]) + ") + (" + x.render(args[len(args)-1]) + ") NOTNULL"
			return "coalesce(" + sql + ", iif(" + given + ", " + abort(undefined) + ", NULL))"
		})
	}
}

func (y *typer) ofCall(function string, inside span) pgvalue.Type {
	if y.is(inside.from, "DISTINCT") {
		inside.from++
	}
	args := y.split(inside, ",")
	switch function {
	case "cast":
		return pgvalue.OfColumn(y.at(y.find(inside, "AS") + 1).Text)
	case "sum", "abs":
		return arithmetic(y.ofAll(args))
	case "min", "max", "coalesce", "ifnull":
		return common(y.ofAll(args))
	case "iif", "if":
		return common(y.ofAll(args[1:]))
	case "nullif", "substr", "substring", "lag", "lead", "first_value", "last_value":
		if t := y.of(args[0]); !strings.HasPrefix(function, "substr") || t == pgvalue.Bytea {
			return t
		}
		return pgvalue.Text
	case "extract":
		return pgvalue.Numeric
	case "unixepoch":
		if strings.Contains(strings.ToLower(y.at(inside.to-1).Text), "subsec") {
			return pgvalue.Float8
		}
		return pgvalue.Int8
	}
	switch {
	case integerFunctions[function]:
		return pgvalue.Int8
	case realFunctions[function], roundingFunctions[function]:
		return pgvalue.Float8
	case textFunctions[function]:
		return pgvalue.Text
	case blobFunctions[function]:
		return pgvalue.Bytea
	}
	return pgvalue.Unknown
}
