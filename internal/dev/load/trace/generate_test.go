package trace_test

import (
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// shape says how large a trace is.
type shape struct {
	Seed     uint64
	Machines int
	Apps     int
	Span     trace.Time // no event lies at or after it
}

// generate makes a trace of the shape of a real fleet's: a few large apps and many small
// ones, a good part of the machines there from before, lives from seconds to months, bursts,
// and some machines that are created and deleted at one moment. The same shape gives the
// same trace.
func generate(cfg shape) []trace.Machine {
	rnd := rand.New(rand.NewPCG(cfg.Seed, 0x7472616365)) // any fixed second word
	weights := appWeights(rnd, cfg.Apps)
	out := make([]trace.Machine, cfg.Machines)
	burst := trace.Time(0)
	for i := range out {
		m := trace.Machine{
			ID:     fleet.MachineID(fmt.Sprintf("machine_%d", i)),
			App:    fleet.App(fmt.Sprintf("app_%d", pick(rnd, weights))),
			Create: trace.Before, Delete: trace.Never,
		}
		born := trace.Time(0)
		if rnd.Float64() > 0.3 {
			if rnd.Float64() > 0.4 { // else in the burst of the machine before
				burst = seconds(rnd.Float64() * cfg.Span.Seconds())
			}
			born = burst
			m.Create = born
		}
		if rnd.Float64() < 0.65 {
			if d := born + lifetime(rnd); d < cfg.Span {
				m.Delete = d
			}
		}
		out[i] = m
	}
	return out
}

// appWeights gives app k a share of about 1/(k+1).
func appWeights(rnd *rand.Rand, n int) []float64 {
	w := make([]float64, n)
	sum := 0.0
	for i := range w {
		sum += (0.5 + rnd.Float64()) / float64(i+1)
		w[i] = sum
	}
	return w
}

func pick(rnd *rand.Rand, cumulative []float64) int {
	x := rnd.Float64() * cumulative[len(cumulative)-1]
	for i, w := range cumulative {
		if x < w {
			return i
		}
	}
	return len(cumulative) - 1
}

// lifetime is zero once in a hundred, else spread evenly in its logarithm from
// ten seconds to a month.
func lifetime(rnd *rand.Rand) trace.Time {
	if rnd.Float64() < 0.01 {
		return 0
	}
	return seconds(math.Pow(10, 1+rnd.Float64()*5.4))
}

func seconds(s float64) trace.Time { return trace.Time(math.Floor(s)) * 1e9 }

// columns are the names that writeCSV gives.
func columns() trace.Columns {
	return trace.Columns{ID: "instance", App: "service", Create: "created", Delete: "deleted"}
}

// writeCSV writes machines with a header and a column that no reader needs.
func writeCSV(w io.Writer, machines []trace.Machine) error {
	out := csv.NewWriter(w)
	c := columns()
	rows := [][]string{{c.ID, "note", c.App, c.Create, c.Delete}}
	for _, m := range machines {
		rows = append(rows, []string{string(m.ID), "a, b", string(m.App), text(m.Create), text(m.Delete)})
	}
	return out.WriteAll(rows)
}

func text(t trace.Time) string {
	if t == trace.Before || t == trace.Never {
		return ""
	}
	return strconv.FormatFloat(t.Seconds(), 'f', 1, 64)
}
