package apphistory

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var (
	well = State{Healthy: 3, All: 3}
	sick = State{Healthy: 2, All: 3, Failed: 1, Cause: "timeout"}
	dead = State{All: 3, Failed: 3, Cause: "HTTP 503"}
)

func at(ms int64, s State) Sample { return Sample{AtMS: ms, State: s} }

func period(from, to int64, s State) Period { return Period{Interval: Interval{from, to}, State: s} }

func TestGatewaysFillEachOthersGaps(t *testing.T) {
	restarted := Record{Samples: []Sample{at(10, well)}, Spans: []Span{{FromMS: 10, ToMS: 40}, {FromMS: 60, ToMS: 99, Open: true}}}
	witness := Record{Samples: []Sample{at(35, well), at(45, dead), at(50, well)}, Spans: []Span{{FromMS: 35, ToMS: 70}}}
	cutOff := Record{Samples: []Sample{at(10, dead)}, Spans: []Span{{FromMS: 10, ToMS: 99, Alone: true}}}
	ahead := Record{Samples: []Sample{at(90, sick), at(110, well)}, Spans: []Span{{FromMS: 90, ToMS: 150, Open: true}}}
	broken := Course{Periods: []Period{period(10, 40, well), period(60, 99, well)}, Gaps: []Interval{{1, 10}, {40, 60}}}
	filled := Course{Periods: []Period{period(10, 45, well), period(45, 50, dead), period(50, 99, well)}, Gaps: []Interval{{1, 10}}}
	for claim, c := range map[string]struct {
		records []Record
		want    Course
	}{
		"no answer is one gap":                   {nil, Course{Periods: []Period{}, Gaps: []Interval{{1, 100}}}},
		"a restart is a gap":                     {[]Record{restarted}, broken},
		"another gateway saw the failure":        {[]Record{witness, restarted}, filled},
		"a gateway that was cut off counts last": {[]Record{cutOff, witness, restarted}, filled},
		"a clock that is ahead repeats nothing":  {[]Record{ahead, restarted}, broken},
	} {
		if diff := cmp.Diff(c.want, Combine(c.records, Interval{1, 100})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", claim, diff)
		}
	}
}

func TestThinningKeepsTheFirstFailureTheWorstStateAndTheDeploy(t *testing.T) {
	var samples []Sample
	for i := range int64(5000) {
		samples = append(samples, at(1+1000*i, []State{well, sick}[i%2]))
	}
	samples[1].Cause = "the first"
	samples[2001].State = dead
	samples[3000].Image = "web:2"
	for _, limit := range []int{MinThinned, MaxSamples} {
		kept, until := Thin(samples, limit)
		if len(kept) > limit || until == 0 {
			t.Errorf("limit %d: kept %d, thinned until %d", limit, len(kept), until)
		}
		for _, i := range []int{0, 1, 2, 2001, 2002, 3000, 4999} {
			if !slices.Contains(kept, samples[i]) {
				t.Errorf("limit %d: lost %+v", limit, samples[i])
			}
		}
	}
}

func FuzzAnyAnswerGivesPeriodsThatDoNotOverlap(f *testing.F) {
	seed, _ := proto.Marshal(Record{Samples: []Sample{at(5, well), at(9, dead)}, Spans: []Span{{FromMS: 5, ToMS: 20}}}.Proto())
	f.Add(seed, seed)
	f.Fuzz(func(t *testing.T, a, b []byte) {
		var records []Record
		for _, data := range [][]byte{a, b} {
			var m regionv1.GetAppHistoryResponse
			_ = proto.Unmarshal(data, &m) // a part of a message will do
			if r, err := FromProto(&m); err == nil {
				records = append(records, r)
			}
		}
		var end int64
		for _, p := range Combine(records, Interval{1, 100}).Periods {
			if p.FromMS < end || p.ToMS <= p.FromMS {
				t.Fatalf("%+v follows the time %d", p, end)
			}
			end = p.ToMS
		}
	})
}
