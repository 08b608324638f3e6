package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// unmarshal parses a message as people write it. In addition to protobuf's JSON
// mapping it accepts short enum values as on the command line (started), and a
// JSON object for a string field that holds JSON. Errors list the valid fields
// or values.
func unmarshal(raw []byte, m proto.Message) error {
	err := protojson.Unmarshal(raw, m)
	if err == nil {
		return nil
	}
	var any json.RawMessage
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(raw, &any)); ok {
		return fmt.Errorf("%w at byte %d", syntax, syntax.Offset)
	}
	var p plainJSON
	mapped := p.message(raw, m.ProtoReflect().Descriptor())
	if p.wrong != nil {
		return p.wrong
	}
	return protojson.Unmarshal(mapped, m)
}

// plainJSON converts such JSON to protobuf's mapping. It leaves unknown fields
// and values as they are.
type plainJSON struct {
	wrong error // the first unknown field or value
}

func (p *plainJSON) message(raw json.RawMessage, m protoreflect.MessageDescriptor) json.RawMessage {
	d := json.NewDecoder(bytes.NewReader(raw))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return raw
	}
	out := []byte{'{'}
	for d.More() {
		t, err := d.Token()
		name, ok := t.(string)
		var v json.RawMessage
		if err != nil || !ok || d.Decode(&v) != nil {
			return raw
		}
		f := m.Fields().ByJSONName(name)
		if f == nil {
			f = m.Fields().ByTextName(name)
		}
		if f == nil {
			p.refuse("%s has no field %q: it accepts %s", m.Name(), name, fieldsOf(m))
			return raw
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(append(out, quote(name)...), ':')
		out = append(out, p.field(v, f)...)
	}
	return append(out, '}')
}

func (p *plainJSON) field(v json.RawMessage, f protoreflect.FieldDescriptor) json.RawMessage {
	if f.IsMap() || !f.IsList() || v[0] != '[' {
		return p.single(v, f)
	}
	var items []json.RawMessage
	if json.Unmarshal(v, &items) != nil {
		return v
	}
	out := []byte{'['}
	for i, item := range items {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(out, p.single(item, f)...)
	}
	return append(out, ']')
}

func (p *plainJSON) single(v json.RawMessage, f protoreflect.FieldDescriptor) json.RawMessage {
	switch {
	case f.IsMap():
	case f.Kind() == protoreflect.MessageKind && v[0] == '{' && f.Message().ParentFile().Package() != "google.protobuf":
		return p.message(v, f.Message())
	case f.Kind() == protoreflect.StringKind && v[0] == '{':
		return quote(string(v))
	case f.Kind() == protoreflect.EnumKind && v[0] == '"':
		var word string
		if json.Unmarshal(v, &word) != nil || f.Enum().Values().ByName(protoreflect.Name(word)) != nil {
			return v
		}
		words := wordsOf(f.Enum())
		for i, w := range words {
			if w == word {
				return quote(string(f.Enum().Values().Get(i).Name()))
			}
		}
		p.refuse("unknown %s %q: want one of %s%s", f.Name(), word, strings.Join(words[1:], ", "), enumHints[f.Enum().Name()])
	}
	return v
}

// enumHints end the refusal of an unknown value.
var enumHints = map[protoreflect.Name]string{
	"MachineState": `; publish a stopped machine that can be woken as stopping, with the metadata {"firebreak": {"asleep": true}}`,
}

func (p *plainJSON) refuse(format string, args ...any) {
	if p.wrong == nil {
		p.wrong = fmt.Errorf(format, args...)
	}
}

// wordsOf returns the values of an enum in the short form of the command line:
// in lower case and without the enum's name.
func wordsOf(e protoreflect.EnumDescriptor) []string {
	values := e.Values()
	prefix := strings.TrimSuffix(string(values.Get(0).Name()), "UNSPECIFIED")
	out := make([]string, values.Len())
	for i := range out {
		out[i] = strings.ToLower(strings.TrimPrefix(string(values.Get(i).Name()), prefix))
	}
	return out
}

func fieldsOf(m protoreflect.MessageDescriptor) string {
	names := make([]string, m.Fields().Len())
	for i := range names {
		names[i] = string(m.Fields().Get(i).Name())
	}
	return strings.Join(names, ", ")
}

func quote(s string) []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // strings are always valid JSON
	}
	return b
}
