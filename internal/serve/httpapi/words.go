package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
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
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(raw, &struct{}{})); ok {
		return fmt.Errorf("%w at byte %d", syntax, syntax.Offset)
	}
	p := plainJSON{in: raw, out: make([]byte, 0, len(raw))}
	p.decoder = jsontext.NewDecoder(bytes.NewBuffer(raw), json.DefaultOptionsV1())
	if p.decoder.PeekKind() == '{' {
		p.message(m.ProtoReflect().Descriptor())
	}
	if p.wrong != nil {
		return p.wrong
	}
	return protojson.Unmarshal(append(p.out, raw[p.copied:]...), m)
}

// plainJSON converts such JSON to protobuf's mapping. It leaves values of a wrong type as they are.
// The input is valid, so its decoder cannot fail.
type plainJSON struct {
	decoder *jsontext.Decoder
	in, out []byte
	copied  int   // bytes of in that out stands for
	wrong   error // the first unknown field or value
}

// within calls next for each member of the object or list that comes next.
func (p *plainJSON) within(end jsontext.Kind, next func()) {
	_, _ = p.decoder.ReadToken()
	for p.wrong == nil && p.decoder.PeekKind() != end {
		next()
	}
	_, _ = p.decoder.ReadToken()
}

func (p *plainJSON) message(m protoreflect.MessageDescriptor) {
	p.within('}', func() {
		token, _ := p.decoder.ReadToken()
		name := token.String()
		switch f := cmp.Or(m.Fields().ByJSONName(name), m.Fields().ByTextName(name)); {
		case f == nil:
			p.wrong = fmt.Errorf("%s has no field %.100q: it accepts %s", m.Name(), name, fieldsOf(m))
		case f.IsList() && p.decoder.PeekKind() == '[':
			p.within(']', func() { p.single(f) })
		default:
			p.single(f)
		}
	})
}

func (p *plainJSON) single(f protoreflect.FieldDescriptor) {
	ours := f.Message() != nil && !f.IsMap() && f.Message().ParentFile().Package() != "google.protobuf"
	if ours && p.decoder.PeekKind() == '{' {
		p.message(f.Message())
		return
	}
	switch v, _ := p.decoder.ReadValue(); {
	case f.Kind() == protoreflect.StringKind && v.Kind() == '{':
		p.replace(v, string(v))
	case f.Kind() == protoreflect.EnumKind && v.Kind() == '"':
		var word string
		if json.Unmarshal(v, &word) != nil || f.Enum().Values().ByName(protoreflect.Name(word)) != nil {
			return
		}
		words := wordsOf(f.Enum())
		if i := slices.Index(words, word); i >= 0 {
			p.replace(v, string(f.Enum().Values().Get(i).Name()))
			return
		}
		p.wrong = fmt.Errorf("unknown %s %.100q: want one of %s%s", f.Name(), word, strings.Join(words[1:], ", "), enumHints[f.Enum().Name()])
	}
}

// replace puts a string in place of the value that was just read.
func (p *plainJSON) replace(v jsontext.Value, with string) {
	end := int(p.decoder.InputOffset())
	p.out = append(p.out, p.in[p.copied:end-len(v)]...)
	p.out, _ = jsontext.AppendQuote(p.out, with) // replaces invalid UTF-8
	p.copied = end
}

// enumHints end the refusal of an unknown value.
var enumHints = map[protoreflect.Name]string{
	"MachineState": `; publish a stopped machine that can be woken as stopping, with the metadata {"firebreak": {"asleep": true}}`,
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
