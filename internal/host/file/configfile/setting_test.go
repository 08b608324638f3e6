package configfile_test

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

func TestDecodeTellsEverythingAtOnce(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"a wrong type and an unknown key", "port = \"80\"\nregoin = \"iad\"\n",
			"f.toml:1:8: port: want an integer: remove the quotes\nf.toml:2:1: regoin: unknown key; did you mean \"region\"?"},
		{"names without quotes", "seeds = [iad-2]\nregion = iad\n[tls]\ncert = /etc/x.pem\n",
			"f.toml:1:10: seeds: a string needs quotes: \"iad-2\"\nf.toml:2:10: region: a string needs quotes: \"iad\"\nf.toml:4:8: tls.cert: a string needs quotes: \"/etc/x.pem\""},
		{"an address without quotes", "region = 10.0.0.1:80\n", `f.toml:1:14: region: a string needs quotes: "10.0.0.1:80"`},
		{"a list over lines", "seeds = [\n  \"a\",\n  b-1,\n]\nport = \"x\"\n",
			"f.toml:3:3: seeds: a string needs quotes: \"b-1\"\nf.toml:5:8: port: want an integer"},
		{"typographic quotes", "region = “iad”\n", `f.toml:1:10: region: this line has typographic quotes: use straight quotes, as in "iad"`},
		{"a space from a web page", "region =\u00a0\"iad\"\n", "f.toml:1:9: region: this line has a special space character, as often in text copied from a web page: retype it"},
		{"a colon", "region: iad\nport = \"x\"\n", "f.toml:1:7: region: expected '=' after key\nf.toml:2:8: port: want an integer"},
		{"a table that is not closed", "port = \"x\"\n[tls\ncert = 1\n", "f.toml:1:8: port: want an integer\nf.toml:2:5: tls: expected ']' to close table name"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var s sample
			if err := configfile.Decode("f.toml", []byte(c.text), &s); err == nil || err.Error() != c.want {
				t.Errorf("got\n%v\nwant\n%s", err, c.want)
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
