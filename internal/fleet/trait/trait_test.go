package trait_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
)

var parseCases = []struct {
	metadata string
	want     trait.Traits
	err      string
}{
	{metadata: ``},
	{metadata: `{"weight": 5, "tags": ["a"]}`},
	{metadata: `{"team": "firebreak", "weight": 5}`},
	{metadata: `{"firebreak": "the user's"}`},
	{metadata: `{"team": {"firebreak": {"weight": 5}}}`},
	{metadata: `{"firebreak": {"weight": null, "of a later release": 1}}`},
	{metadata: `{"firebreak": {"source": {"repo": "x"}, "weight": 2}}`, want: trait.Traits{Weight: new(2)}},
	{metadata: `{"firebreak": {"name": 7, "weight": "5"}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"weight": 0}}`, want: trait.Traits{Weight: new(0)}},
	{
		metadata: "{ \"firebreak\" :\n {\"weight\": 65535, \"tags\": [\"Host(`a`)\"], \"source\": \"consul\"}}",
		want:     trait.Traits{Weight: new(65535), Tags: []string{"Host(`a`)"}, Source: "consul"},
	},
	{metadata: `{"firebreak": {"weight": -1}}`, err: "from 0 to 65535"},
	{metadata: `{"firebreak": {"weight": 65536}}`, err: "from 0 to 65535"},
	{metadata: `{"firebreak": {"weight": 0.5}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"weight": "5"}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"Weight": 5}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"home_only": true}}`, want: trait.Traits{HomeOnly: true}},
	{metadata: `{"firebreak": {"home_only": "true"}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"Home_Only": true}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"TAGS": ["a"]}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"tags": "a"}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"tags": [""]}}`, err: "want 1 to 1024 bytes"},
	{metadata: `{"firebreak": {"tags": ["a\nb"]}}`, err: "without control characters"},
	{metadata: `{"firebreak": {"tags": ["` + strings.Repeat("a", 1025) + `"]}}`, err: "want 1 to 1024 bytes"},
	{metadata: `{"firebreak": {"tags": [` + strings.Repeat(`"a",`, 128) + `"a"]}}`, err: "129 tags"},
	{metadata: `{"firebreak": {"share": 0.25, "release": "v2"}}`, want: trait.Traits{Share: new(0.25), Release: "v2"}},
	{metadata: `{"firebreak": {"share": 0}}`, err: "from 0.001 to 100"},
	{metadata: `{"firebreak": {"share": 100.1}}`, err: "from 0.001 to 100"},
	{metadata: `{"firebreak": {"share": "5%"}}`, err: "want an object such as"},
	{metadata: `{"firebreak": {"Share": 5}}`, err: "want an object such as"},
	{metadata: `["firebreak"]`, err: "not a JSON object"},
}

func TestParseReadsOnlyValidTraitsUnderTheKey(t *testing.T) {
	for _, c := range parseCases {
		got, err := trait.Parse(c.metadata)
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%.80s: error %v, want %q", c.metadata, err, c.err)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%.80s (-want +got):\n%s", c.metadata, diff)
		}
	}
}

func TestSetKeepsTheUsersMetadata(t *testing.T) {
	const users = `{"z": "<&>", "id": 12345678901234567890, "firebreak": {"source": "old", "owner": "x"}}`
	got, err := trait.Set(users, trait.Traits{Weight: new(0), Tags: []string{"a&b"}})
	const want = `{"firebreak":{"weight":0,"tags":["a&b"],"owner":"x"},"id":12345678901234567890,"z":"<&>"}`
	if got != want || err != nil {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
	if got, _ := trait.Set(users, trait.Traits{}); got != users {
		t.Errorf("no traits have changed the metadata: %s", got)
	}
	for metadata, weight := range map[string]int{"null": 1, "[]": 1, "{": 1, `{"firebreak": "v2"}`: 1, "{}": -1} {
		if got, err := trait.Set(metadata, trait.Traits{Weight: &weight}); err == nil {
			t.Errorf("weight %d in %s: %s", weight, metadata, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range parseCases {
		f.Add(c.metadata)
	}
	f.Fuzz(func(t *testing.T, metadata string) {
		traits := trait.Of(metadata)
		wantWeight := trait.DefaultWeight
		if traits.Weight != nil {
			wantWeight = *traits.Weight
		}
		if weight, tags := trait.Traffic(metadata); weight != wantWeight || !cmp.Equal(tags, traits.Tags) {
			t.Fatalf("Traffic gives %d and %q, Of %+v", weight, tags, traits)
		}
		again, err := trait.Set(metadata, traits)
		if err != nil || again != metadata && !json.Valid([]byte(again)) {
			t.Fatalf("Set gives %q, %v", again, err)
		}
		if diff := cmp.Diff(traits, trait.Of(again), cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("after Set (-want +got):\n%s", diff)
		}
	})
}

func TestAClosedPortIsNeverHeldBack(t *testing.T) {
	const closed = `{"firebreak":{"last_resort":false,"unready":true,"port_closed":true}}`
	if got := trait.Of(trait.WithStateOf(`{"team":"a"}`, closed)); got.IsLastResort() || !got.Unready {
		t.Errorf("older content with the newest state: %+v", got)
	}
	refuses := trait.Traits{LastResort: new(false)}
	refuses.SetPortClosed(true)
	refuses.SetPortClosed(false)
	if refuses.IsLastResort() || refuses.Unready {
		t.Errorf("a closed port has changed the machine's own setting: %+v", refuses)
	}
}

// A proxy and a router of two releases compare digests of this text.
func TestNewKeysAreWrittenAsThePreviousReleaseWritesUnknownOnes(t *testing.T) {
	all := trait.Traits{Result: "HTTP 404", Shared: true, Fixed: true, Release: "v2", Share: new(0.5), ShareFor: "1"}
	all.SetPortClosed(true)
	metadata, err := trait.Set("", all)
	const want = `{"firebreak":{"last_resort":false,"shared":true,"fixed":true,"port_closed":true,"release":"v2","share":0.5,"share_for":"1"}}`
	if got := trait.WithStateOf(metadata, ""); got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAReleaseIsShortAndPrintable(t *testing.T) {
	long := strings.Repeat("é", 100)
	for _, c := range [][3]string{
		{"v2", "shop:1", "v2"},
		{"", "shop:1", "shop:1"},
		{"a\x1b[2J\xff", "", "a [2J"},
		{"", long + "/shop:12", "..." + long[:52] + "/shop:12"},
	} {
		if got := trait.ReleaseOf(c[0], c[1]); got != c[2] || len(got) > trait.MaxRelease {
			t.Errorf("release %q, image %q: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestAShareForAnotherInstanceLimitsNothing(t *testing.T) {
	for shareFor, want := range map[string]float64{"": 5, trait.AnyInstance: 5, "1": 5, "2": 0} {
		if got := (trait.Traits{Instance: "1", Share: new(5.0), ShareFor: shareFor}).MaxShare(); got != want {
			t.Errorf("for %q: got %v, want %v", shareFor, got, want)
		}
	}
}
