package subscription

import "testing"

func TestOnlyAKnownBootIDProvesTheSameBoot(t *testing.T) {
	for _, tt := range []struct {
		present, stored string
		want            bool
	}{
		{"a", "a", true},
		{"a", "a@1700000000000000000", true},
		{"a", "b", false},
		{"a", "b@1700000000000000000", false},
		{"", "", false},
		{"", "@1700000000000000000", false},
	} {
		if got := isSameBoot(tt.present, tt.stored); got != tt.want {
			t.Errorf("isSameBoot(%q, %q) = %v", tt.present, tt.stored, got)
		}
	}
}
