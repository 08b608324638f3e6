package overview_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestNamesAreInTheOrderOfPeople(t *testing.T) {
	want := strings.Fields("1 2 10 app app-01 app-1 app-1-2 app-1-10 app-2 app-10 app-10-a app-x web")
	for range 20 {
		got := slices.Clone(want)
		rand.Shuffle(len(got), func(i, j int) { got[i], got[j] = got[j], got[i] })
		if slices.SortFunc(got, overview.CompareNames); !slices.Equal(got, want) {
			t.Fatalf("got %v\nwant %v", got, want)
		}
	}
}
