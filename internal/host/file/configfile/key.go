package configfile

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/spelling"
)

// Field is one key of a configuration struct.
type Field struct {
	Key     string // dotted
	Kind    string // "string", "integer", "number", "boolean", "list of strings", "list of tables"
	Comment string // from the tag doc
	Value   reflect.Value

	aka []string // from the tag aka: the key's names in other programs, which are suggestions only
}

// Table returns the keys of the tables in a list of tables, with zero values. For other
// fields it returns nil.
func (f Field) Table() []Field {
	if f.Value.Kind() != reflect.Slice {
		return nil
	}
	return appendFields(nil, f.Key+".", reflect.Zero(f.Value.Type().Elem()))
}

// withTables returns fields, and after each list of tables the keys of its tables.
func withTables(fields []Field) (out []Field) {
	for _, f := range fields {
		out = append(append(out, f), f.Table()...)
	}
	return out
}

// Fields lists the keys of the struct v, or of the struct that v points at, in
// the order of its fields. The toml tags give the keys their names.
func Fields(v any) []Field {
	return appendFields(nil, "", reflect.Indirect(reflect.ValueOf(v)))
}

func appendFields(out []Field, prefix string, v reflect.Value) []Field {
	if v.Kind() != reflect.Struct {
		return out
	}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
		if f.Anonymous && name == "" {
			out = appendFields(out, prefix, v.Field(i))
			continue
		}
		if name == "" || name == "-" {
			continue
		}
		if f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct { // an optional table
			out = appendFields(out, prefix+name+".", reflect.Zero(f.Type.Elem()))
			continue
		}
		if f.Type.Kind() == reflect.Struct {
			out = appendFields(out, prefix+name+".", v.Field(i))
			continue
		}
		out = append(out, Field{Key: prefix + name, Kind: kindOf(f.Type), Comment: f.Tag.Get("doc"), Value: v.Field(i), aka: strings.Split(f.Tag.Get("aka"), ",")})
	}
	return out
}

// kindOf returns how error messages name a type's values: see Field.Kind.
func kindOf(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer: // nil if the key is not set
		return kindOf(t.Elem())
	case reflect.Bool:
		return "boolean"
	case reflect.String:
		return "string"
	case reflect.Float32, reflect.Float64:
		return "number"
	case reflect.Struct, reflect.Map:
		return "table"
	case reflect.Slice:
		return "list of " + kindOf(t.Elem()) + "s"
	}
	return "integer"
}

// keysOf lists the keys of v and the names of its tables.
func keysOf(v any) []string {
	var out []string
	for _, f := range withTables(Fields(v)) {
		if table, _, ok := strings.Cut(f.Key, "."); ok && !slices.Contains(out, table) {
			out = append(out, table)
		}
		out = append(out, f.Key)
	}
	return out
}

// examples show how TOML writes each Field.Kind.
var examples = map[string]string{
	"string":          `a string in straight quotes, such as "text" or 'C:\dir'`,
	"integer":         "an integer without quotes",
	"number":          "a number without quotes, such as 1.5",
	"boolean":         "a boolean: true or false, without quotes",
	"list of strings": `a list of strings in straight quotes, such as ["a", "b"]`,
}

// expectedKind describes the value of a key. It returns "" for an unknown key.
func expectedKind(key string, into any) string {
	for _, f := range withTables(Fields(into)) {
		switch {
		case f.Key != key, f.Value.Kind() == reflect.Interface:
		case f.Table() != nil:
			return "tables that each begin with [[" + f.Key + "]]"
		default:
			return cmp.Or(examples[f.Kind], "a "+f.Kind)
		}
	}
	return ""
}

// nearest returns the key of v that other programs call key, or else the one with the
// smallest edit distance. It returns "" if every distance is above spelling.Limit.
func nearest(key string, v any) string {
	for _, f := range reflect.VisibleFields(reflect.Indirect(reflect.ValueOf(v)).Type()) {
		if f.Type.Kind() == reflect.Struct && key != "" && slices.Contains(strings.Split(f.Tag.Get("aka"), ","), key) {
			return f.Tag.Get("toml")
		}
	}
	table := strings.TrimSuffix(key, lastPart(key))
	for _, f := range withTables(Fields(v)) {
		if f.Key == table+lastPart(f.Key) && lastPart(key) != "" && slices.Contains(f.aka, lastPart(key)) {
			return f.Key
		}
	}
	best, distance := "", spelling.Limit(lastPart(key))+1 // a long name of the table makes no key more alike
	for _, k := range keysOf(v) {
		d := min(spelling.Distance(key, k), spelling.Distance(lastPart(key), lastPart(k))+1)
		if d < distance {
			best, distance = k, d
		}
	}
	return best
}

func lastPart(key string) string { return key[strings.LastIndexByte(key, '.')+1:] }
