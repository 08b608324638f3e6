package httpapi

import (
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// object is a JSON object.
type object map[string]any

// document describes the routes as OpenAPI 3.0. It derives the schemas of
// messages from their descriptors.
func document(cfg Config, routes []Route) []byte {
	d := &schemas{done: object{}}
	paths := object{}
	for _, r := range routes {
		p, ok := paths[r.Path].(object)
		if !ok {
			p = object{}
			paths[r.Path] = p
		}
		p[strings.ToLower(r.Method)] = d.operation(r)
	}
	d.done["Error"] = object{"type": "object", "required": []string{"error"}, "properties": object{"error": object{
		"type": "object", "required": []string{"code", "message"},
		"properties": object{"code": object{"type": "string"}, "message": object{"type": "string"}},
	}}}
	b, err := json.MarshalIndent(object{
		"openapi":    "3.0.3",
		"info":       object{"title": cfg.Title, "version": "v1", "description": "64-bit numbers in messages are strings. Responses spell enum values in capitals; a request may give only the last word, such as started. SQL rows are plain JSON: integers keep all their digits, blobs are arrays of bytes, and text that is not UTF-8 is {\"text\":\"HEX\"}. In SQL parameters, a list or object is passed as its JSON text, and {\"blob\":\"HEX\"} is a blob."},
		"paths":      paths,
		"components": object{"schemas": d.done, "securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
		"security":   []object{{}, {"token": []string{}}},
	}, "", "  ")
	if err != nil {
		panic(err) // only strings and maps
	}
	return append(b, '\n')
}

func (a *API) openAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(a.doc)
}

type schemas struct{ done object }

var pathParameter = regexp.MustCompile(`\{(\w+)\}`)

func (d *schemas) operation(r Route) object {
	var parameters []object
	for _, m := range pathParameter.FindAllStringSubmatch(r.Path, -1) {
		parameters = append(parameters, object{"name": m[1], "in": "path", "required": true, "schema": object{"type": "string"}})
	}
	for _, name := range r.Query {
		p := object{"name": name, "in": "query", "schema": object{"type": "string"}}
		if doc := r.QueryDoc[name]; doc != "" {
			p["description"] = doc
		}
		parameters = append(parameters, p)
	}
	ok := object{"description": "done", "content": object{"application/json": object{"schema": object{"type": "object"}}}}
	switch {
	case r.Stream != "":
		kind := object{"schema": object{"type": "string", "description": r.Stream}}
		if r.Event != nil {
			kind = object{"schema": d.goType(reflect.TypeOf(r.Event))}
		}
		ok = object{"description": r.Stream, "content": object{"application/x-ndjson": kind, "text/event-stream": kind}}
	case r.Response != nil:
		ok["content"] = object{"application/json": object{"schema": d.goType(reflect.TypeOf(r.Response))}}
	}
	op := object{"summary": r.Summary, "responses": object{"200": ok, "default": object{
		"description": "the error and its cause", "content": object{"application/json": object{"schema": object{"$ref": "#/components/schemas/Error"}}},
	}}}
	if parameters != nil {
		op["parameters"] = parameters
	}
	if r.Method == http.MethodPost {
		op["requestBody"] = object{"required": true, "content": object{"application/json": object{"schema": d.body(r)}}}
	}
	return op
}

func (d *schemas) body(r Route) object {
	switch {
	case r.Request != nil:
		return d.message(r.Request.ProtoReflect().Descriptor())
	case r.SQL:
		return object{"type": "object", "required": []string{"sql"}, "properties": object{
			"sql": object{"type": "string"}, "args": object{"type": "array", "items": object{}},
		}}
	}
	return object{"type": "object"}
}

// goType describes a message, or a struct by its json tags.
func (d *schemas) goType(t reflect.Type) object {
	if t.Implements(reflect.TypeFor[proto.Message]()) {
		return d.message(reflect.Zero(t).Interface().(proto.Message).ProtoReflect().Descriptor())
	}
	if t.Implements(reflect.TypeFor[json.Marshaler]()) {
		return object{}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return d.goType(t.Elem())
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Slice:
		return object{"type": "array", "items": d.goType(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": d.goType(t.Elem())}
	case reflect.Struct:
		return d.goStruct(t)
	}
	return object{"type": "number"}
}

// goStruct describes a struct under the name of its type, unless it has a method SchemaName.
func (d *schemas) goStruct(t reflect.Type) object {
	title := t.Name()
	if named, ok := reflect.Zero(t).Interface().(interface{ SchemaName() string }); ok {
		title = named.SchemaName()
	}
	return d.named(title, func(properties object) {
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
				properties[name] = d.goField(f)
			}
		}
	})
}

// named returns a reference to the schema of an object. At the first use, fill adds its properties.
func (d *schemas) named(name string, fill func(properties object)) object {
	if d.done[name] == nil {
		properties := object{}
		d.done[name] = object{"type": "object", "properties": properties} // before fill, because the object may contain itself
		fill(properties)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

// goField describes a field of a struct. Its doc tag becomes the description.
func (d *schemas) goField(f reflect.StructField) object {
	schema := d.goType(f.Type)
	if doc := f.Tag.Get("doc"); doc != "" {
		schema["description"] = doc
	}
	return schema
}

func (d *schemas) message(m protoreflect.MessageDescriptor) object {
	return d.named(string(m.Name()), func(properties object) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			properties[string(f.Name())] = d.field(f)
		}
	})
}

func (d *schemas) field(f protoreflect.FieldDescriptor) object {
	if f.IsMap() {
		return object{"type": "object"}
	}
	one := d.single(f)
	if f.IsList() {
		return object{"type": "array", "items": one}
	}
	if f.Kind() == protoreflect.MessageKind {
		return object{"allOf": []object{one}, "nullable": true}
	}
	return one
}

func (d *schemas) single(f protoreflect.FieldDescriptor) object {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return object{"type": "boolean"}
	case protoreflect.EnumKind:
		var names []string
		for i := range f.Enum().Values().Len() {
			names = append(names, string(f.Enum().Values().Get(i).Name()))
		}
		names = append(names, wordsOf(f.Enum())[1:]...)
		return object{"type": "string", "enum": names}
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Sint32Kind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return object{"type": "integer"}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return object{"type": "number"}
	case protoreflect.BytesKind:
		return object{"type": "string", "format": "byte"}
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return d.message(f.Message())
	}
	return object{"type": "string"}
}
