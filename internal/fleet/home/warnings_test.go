package home

import (
	"slices"
	"strings"
	"testing"
)

func TestWarningsNameEachRisk(t *testing.T) {
	known := map[string]string{"iad": "us", "ams": ""}
	for _, c := range []struct {
		settings   Settings
		localities map[string]string
		want       []string
	}{
		{Settings{"ams", []string{"iad"}, "us"}, known, nil},
		{Settings{}, nil, []string{"no home"}},
		{Settings{Locality: "ams"}, known, []string{"no home", "locality ams"}},
		{Settings{"ida", []string{"ams", "odr"}, ""}, known, []string{"home ida", "failover region odr"}},
		{Settings{"ida", []string{"odr"}, "eu"}, nil, nil},
	} {
		if got := c.settings.Warnings(c.localities); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%+v: got %q, want %q", c.settings, got, c.want)
		}
	}
}
