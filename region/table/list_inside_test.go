package table

import (
	"encoding/json"
	"slices"
	"testing"
)

func FuzzListsDecodeAsJSON(f *testing.F) {
	for _, text := range []string{
		``, `[]`, `null`, `[`, `["a"]`, `["a","::1"]`, `["a",]`, `["a"]]`, `["a\"b"]`, `["\u0041"]`, "[\"\xff\"]", "[\"\n\"]", `[ "a" ]`,
		`[{"port":80}]`, `[{"name":"a","port":1,"protocol":"udp"},{"port":2}]`, `[{"port":080}]`, `[{"port":0}]`, `[{"port":+1}]`,
		`[{"port":4294967296}]`, `[{"port":}]`, `[{"name":1,"port":1}]`, `[{"port":1,"protocol":}]`, `[{"port":1,"port":2}]`,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		checkList(t, text, cutString)
		checkList(t, text, cutService)
	})
}

func checkList[T comparable](t *testing.T, text string, cut cutter[T]) {
	var want []T
	err := json.Unmarshal([]byte(text), &want)
	if got, ok := decodeList(make([]T, 1), text, cut); ok != (err == nil) || ok && !slices.Equal(got, want) {
		t.Errorf("%q: got %v, %v, want %v, %v", text, got, ok, want, err)
	}
}

func TestUsualListsDoNotNeedPackageJSON(t *testing.T) {
	services := []Service{{Port: 80}, {Name: "dns", Port: 53, Protocol: "udp"}, {Name: "http", Port: 8080}}
	if got, _ := cutList(nil, encodeList(services).Data, cutService); !slices.Equal(got, services) {
		t.Errorf("got %v, want %v", got, services)
	}
	addresses := []string{"10.0.0.1", "fd00::1"}
	if got, _ := cutList(nil, encodeList(addresses).Data, cutString); !slices.Equal(got, addresses) {
		t.Errorf("got %v, want %v", got, addresses)
	}
}
