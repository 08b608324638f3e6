package devfleet

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestJudgeFindsWhatAnAnswerLacksAndHowOldThatIs(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(1000+s), 0) }
	row := func(n int) []Row { return []Row{{"t", "w1", n}} }
	truth := NewTruth()
	truth.Write("ams", row(5), nil)(at(0))
	truth.Write("iad", row(0), nil)(at(1))
	truth.Write("iad", row(1), nil)(at(2))
	truth.Write("iad", row(2), nil)(at(3))
	truth.Write("iad", nil, row(1))(at(6))
	truth.Write("iad", nil, row(1))(at(7))  // the first delete counts
	truth.Write("iad", row(3), row(2))      // has no acknowledgement
	truth.Write("iad", row(4), nil)(at(11)) // after the question
	for name, c := range map[string]struct {
		shown []int
		want  Lag
	}{
		"only what is sure": {[]int{0}, Lag{Live: 1, Deleted: 1}},
		"all that may be":   {[]int{0, 2, 3, 4}, Lag{Live: 1, Deleted: 1}},
		"a lost row":        {nil, Lag{Live: 1, Deleted: 1, Missing: 1, Age: 9 * time.Second}},
		"a deleted row":     {[]int{0, 1}, Lag{Live: 1, Deleted: 1, Returned: 1, Age: 4 * time.Second}},
	} {
		shown := Rows{}
		for _, n := range c.shown {
			shown[row(n)[0]] = true
		}
		if diff := cmp.Diff(c.want, truth.Judge("iad", shown, at(10))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
