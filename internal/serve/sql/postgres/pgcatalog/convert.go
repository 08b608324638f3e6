package pgcatalog

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// text returns a value that is not NULL as PostgreSQL prints it.
func text(v record.Value) string { return string(pgvalue.AppendText(nil, pgvalue.Text, v)) }

// convert casts a value.
func (c *catalog) convert(v record.Value, from, to pgselect.Kind) (record.Value, error) {
	_, fromArray := from.Element()
	_, toArray := to.Element()
	switch {
	case v.Type == record.Null:
		return v, nil
	case fromArray || toArray:
		return c.convertArray(v, from, to)
	case to == pgselect.Text && from == pgselect.Bool:
		return record.Of(strconv.FormatBool(v.Int != 0)), nil
	case to == pgselect.Text && v.Type == record.Integer:
		return c.nameOf(from, v.Int)
	case to == pgselect.Text:
		return record.Of(text(v)), nil
	}
	v, _ = pgvalue.FromText(typeOf(to), text(v)) // what is no value of the type stays text
	switch {
	case v.Type == record.Real && to == pgselect.Int:
		if !(math.Abs(v.Real) < 1<<63) { // the conversion would depend on the processor
			return v, sqlstate.BadText.Errorf("%v is not a valid integer", v.Real)
		}
		return record.Int(int64(math.Round(v.Real))), nil
	case v.Type == record.Integer, v.Type == record.Real:
		return v, nil
	case typeOf(to) != pgvalue.Text:
		return v, sqlstate.BadText.Errorf("%.40q is not a valid %v", v.Data, typeOf(to))
	}
	oid, err := c.oidOf(to, v.Data)
	if err == nil && oid.Type == record.Null {
		code := map[bool]sqlstate.Code{true: sqlstate.UnknownTable, false: sqlstate.UnknownObject}[to == pgselect.Class]
		err = code.Errorf("%.80q does not exist", v.Data)
	}
	return oid, err
}

// convertArray casts from or to an array.
func (c *catalog) convertArray(v record.Value, from, to pgselect.Kind) (record.Value, error) {
	fromElement, fromArray := from.Element()
	toElement, toArray := to.Element()
	if !fromArray && !strings.HasPrefix(v.Data, "[") { // a parameter may be JSON already
		var err error
		if v, err = pgvalue.FromText(pgvalue.Text.Array(), text(v)); err != nil {
			return v, err
		}
	}
	var elements []any
	decoder := json.NewDecoder(strings.NewReader(v.Data))
	decoder.UseNumber()
	if err := decoder.Decode(&elements); err != nil || !toArray && to != pgselect.Text {
		return v, sqlstate.TypeMismatch.Errorf("cannot cast %.40q to %s", text(v), to)
	}
	texts := make([]string, len(elements))
	for i, e := range elements {
		var value record.Value
		if n, ok := e.(json.Number); ok {
			value, _ = pgvalue.FromText(pgvalue.Numeric, n.String())
		} else if e != nil {
			value = record.Of(fmt.Sprint(e))
		}
		value, err := c.convert(value, fromElement, toElement)
		if err != nil {
			return v, err
		}
		elements[i], texts[i] = value.Any(), arrayElement(value, fromElement)
	}
	switch {
	case toArray:
		return record.Of(toJSON(elements)), nil
	case from == pgselect.Vector:
		return record.Of(strings.Join(texts, " ")), nil
	}
	return record.Of("{" + strings.Join(texts, ",") + "}"), nil
}

// arrayElement returns a text as it stands in the text form of an array.
func arrayElement(v record.Value, was pgselect.Kind) string {
	switch {
	case v.Type == record.Null:
		return "NULL"
	case was == pgselect.Bool && v.Data != "":
		return v.Data[:1]
	case v.Data == "" || strings.EqualFold(v.Data, "NULL") || strings.ContainsAny(v.Data, "{},\"\\ \t\n\r\v\f"):
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(v.Data) + `"`
	}
	return v.Data
}
