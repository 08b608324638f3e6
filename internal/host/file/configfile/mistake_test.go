package configfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

func TestDecodeNamesTheKeyOfTheFirstMistake(t *testing.T) {
	const quotes = "want a string in straight quotes"
	for _, c := range []struct{ name, text, place, remedy string }{
		{"a wrong type and an unknown key", "port = \"80\"\nregoin = \"iad\"\n", "f.toml:1:8: port: ", "want an integer without quotes"},
		{"a path without quotes", "port = 1\n[tls]\ncert = /etc/x.pem\n", "f.toml:3:8: tls.cert: ", quotes},
		{"an address without quotes", "region = 10.0.0.1:80\n", "f.toml:1:14: region: ", quotes},
		{"a list over lines", "seeds = [\n  \"a\",\n  b-1,\n]\nport = \"x\"\n", "f.toml:3:3: seeds: ", "want a list of strings"},
		{"typographic quotes", "region = “iad”\n", "f.toml:1:10: region: ", quotes},
		{"a space from a web page", "region =\u00a0\"iad\"\n", "f.toml:1:9: region: ", "unexpected character U+00A0"},
		{"a path of Windows", `region = "C:\dir"`, "f.toml:1:13: region: ", `'C:\dir'`},
		{"a colon", "region: iad\n", "f.toml:1:7: region: ", "expected '=' after key"},
		{"a table that is not closed", "[tls\ncert = 1\n", "f.toml:1:5: tls: ", "expected ']' to close table name"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var s sample
			problems, _ := errors.AsType[configfile.Problems](configfile.Decode("f.toml", []byte(c.text), &s))
			got := problems.Merge(configfile.Problems{{Key: "template.to", Text: "missing"}}).Error()
			if !strings.HasPrefix(got, c.place) || !strings.Contains(got, c.remedy) || strings.Contains(got, "\n") {
				t.Errorf("got %s, want one line with %q and %q", got, c.place, c.remedy)
			}
		})
	}
}

func TestReadTakesWhatNotepadAndPowerShellSave(t *testing.T) {
	const text = "region = \"iad\"\r\nport = 3\r\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string]string{"mark": "\ufeff" + text, "UTF-16": utf16, "old Mac": "region = \"iad\"\rport = 3\r"} {
		file := filepath.Join(t.TempDir(), "f.toml")
		if err := os.WriteFile(file, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		var s sample
		if _, err := configfile.Read(file, &s); err != nil || s.Region != "iad" || s.Port != 3 {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
	}
}
