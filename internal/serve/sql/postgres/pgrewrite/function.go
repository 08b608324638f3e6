package pgrewrite

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// The functions of SQLite whose results have one type.
var (
	integerFunctions = setOf("changes count dense_rank instr json_array_length json_valid last_insert_rowid length ntile octet_length " +
		"random rank row_number sign unicode")
	realFunctions = setOf("avg cume_dist exp julianday ln log log10 log2 percent_rank pi pow power round sqrt total")
	textFunctions = setOf("char concat concat_ws date datetime format group_concat hex json json_array json_group_array json_group_object " +
		"json_object json_type lower ltrim printf quote replace rtrim strftime string_agg time trim typeof upper")
	blobFunctions = setOf("randomblob unhex zeroblob")
)

func (y *typer) ofCall(function string, inside span) pgvalue.Type {
	if y.is(inside.from, "DISTINCT") {
		inside.from++
	}
	args := y.split(inside, ",")
	switch function {
	case "cast":
		return pgvalue.OfColumn(y.at(y.find(inside, "AS") + 1).Text)
	case "sum", "abs", "ceil", "ceiling", "floor", "trunc":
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
	case realFunctions[function]:
		return pgvalue.Float8
	case textFunctions[function]:
		return pgvalue.Text
	case blobFunctions[function]:
		return pgvalue.Bytea
	}
	return pgvalue.Unknown
}
