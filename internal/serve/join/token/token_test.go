package token

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var sample = Token{
	Fleet: "acme", Role: "region", Region: "iad", Globals: []string{"192.0.2.1:7501", "[2001:db8::1]:7501"},
	Pins: []string{strings.Repeat("ab", 16)}, Secret: Secret([]byte("twenty secret bytes!")),
}

func TestATokenIsReadAsPeoplePasteIt(t *testing.T) {
	text := sample.Text()
	for _, pasted := range []string{
		text, "firebreak join " + text + "\r\n", "\ufeff'" + text + "'", `FIREBREAK_TOKEN="` + text + `"`,
		text[:70] + "\n  " + text[70:] + "\n", text + " # for iad", text + " and more words",
	} {
		got, err := Parse(pasted)
		if diff := cmp.Diff(sample, got); err != nil || diff != "" {
			t.Errorf("%q: %v (-want +got):\n%s", pasted, err, diff)
		}
	}
}

func TestACutOrMistypedTokenIsRefusedWithoutBeingRepeated(t *testing.T) {
	text := sample.Text()
	for i := len(Prefix); i < len(text)-1; i++ {
		other := map[bool]string{true: "b", false: "a"}[text[i] == 'a']
		for _, damaged := range []string{text[:i], text[:i] + other + text[i+1:]} {
			if _, err := Parse(damaged); err != errDamaged {
				t.Fatalf("%q: %v", damaged, err)
			}
		}
	}
}

func TestATokenForShortLivedHostsKeepsThatInItsText(t *testing.T) {
	want := sample
	want.ShortLived = true
	if got, err := Parse(want.Text()); err != nil || !cmp.Equal(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestPrintingATokenShowsNoSecret(t *testing.T) {
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %+v %#v %s %x", sample, sample, sample, sample.Secret, sample.Secret)
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "token", sample)
	for _, form := range []string{"twenty", hex.EncodeToString([]byte("twenty")), "116 119", "116,119", "0x74, 0x77"} {
		if strings.Contains(out.String(), form) {
			t.Errorf("%q is in %s", form, &out)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample.Text())
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := Parse(text); err == nil && got.Check() != nil {
			t.Errorf("%+v is invalid", got)
		}
	})
}

// The checksum keeps FuzzParse from reaching decode.
func FuzzDecode(f *testing.F) {
	b, _ := encoding.DecodeString(strings.TrimPrefix(sample.Text(), Prefix))
	f.Add(b[:len(b)-4])
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := decode(b)
		if err != nil || len(b) > maxText/2 {
			return
		}
		if again, err := Parse(got.Text()); err != nil || !cmp.Equal(got, again) {
			t.Errorf("%+v became %+v: %v", got, again, err)
		}
	})
}
