package risk

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// The positions of processes in safeFleet.
const (
	global = iota
	router
	saver
	edge
)

func safeFleet() Facts {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	f := Facts{Now: now, Authority: &Authority{Expires: now.AddDate(1, 0, 1)}, Processes: []statussurvey.Process{
		global: {Role: "global", Name: "g1"},
		router: {Role: "router", Name: "r1"},
		saver:  {Role: "region", Region: "iad", Name: "w1", Checkpoints: &statussurvey.Checkpoints{Survives: "host", Complete: 1}},
		edge:   {Role: "edge", Name: "e1", Home: "iad", Settings: &home.Settings{}},
		{Role: "global", Name: "g2"}, {Role: "router", Name: "r2"}, {Role: "region", Region: "iad", Name: "w2"},
	}}
	f.Operators = []string{"operator/alice", "operator/bob"}
	for i := range f.Processes {
		f.Processes[i].Answers = true
	}
	return f
}

func TestEachWeaknessIsOneRiskAndWhatIsUnseenIsSaid(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*Facts)
		want      []Kind
		unchecked string
	}{
		"safe":                  {func(*Facts) {}, nil, "key is saved"},
		"one operator":          {func(f *Facts) { f.Operators = f.Operators[:1] }, []Kind{SingleOperator}, ""},
		"operators unknown":     {func(f *Facts) { f.Operators = nil }, nil, "number of operators"},
		"one global node":       {func(f *Facts) { f.Processes = f.Processes[1:] }, []Kind{SingleGlobal}, ""},
		"a router is down":      {func(f *Facts) { f.Processes[router].Answers = false }, []Kind{SingleRouter}, ""},
		"own disk":              {func(f *Facts) { f.Processes[saver].Checkpoints.Survives = "nothing" }, []Kind{LocalCheckpoints}, ""},
		"second disk":           {func(f *Facts) { f.Processes[saver].Checkpoints.Survives = "disk" }, []Kind{LocalCheckpoints}, ""},
		"no checkpoints":        {func(f *Facts) { f.Processes[saver].Checkpoints = nil }, []Kind{NoCheckpoints}, ""},
		"empty bucket":          {func(f *Facts) { f.Processes[saver].Checkpoints.Complete = 0 }, []Kind{NoCheckpoints}, ""},
		"a node is down":        {func(f *Facts) { f.Processes[saver].Answers = false }, []Kind{NoCheckpoints}, "w1 in region iad"},
		"no home":               {func(f *Facts) { f.Processes[edge].Home = "" }, []Kind{NoHome}, ""},
		"closed path":           {func(f *Facts) { f.Processes[edge].ClosedPaths = []poolview.ClosedPath{{Region: "fra"}} }, []Kind{ClosedPath}, ""},
		"edge without a report": {func(f *Facts) { f.Processes[edge].Settings = nil }, nil, "e1"},
		"key on the host":       {func(f *Facts) { f.Authority.Key = "ca-key.pem" }, []Kind{KeyOnHost}, ""},
		"last year":             {func(f *Facts) { f.Now = f.Now.AddDate(0, 0, 2) }, []Kind{AuthorityExpires}, ""},
		"expired":               {func(f *Facts) { f.Now = f.Now.AddDate(2, 0, 0) }, []Kind{AuthorityExpires}, ""},
		"short-lived CA":        {func(f *Facts) { f.Authority.Expires = time.Time{} }, nil, ""},
		"no certificate":        {func(f *Facts) { f.Authority = nil }, nil, "no certificate"},
		"one node asked":        {func(f *Facts) { f.Partial = true }, nil, "only one node"},
		"nobody answers":        {func(f *Facts) { f.Processes = nil }, nil, "none answers"},
	} {
		f := safeFleet()
		c.change(&f)
		got := Assess(f)
		if !slices.EqualFunc(got.Risks, c.want, func(r Risk, k Kind) bool { return r.Kind == k && r.Remedy != "" }) ||
			!strings.Contains(strings.Join(got.Unchecked, ";"), c.unchecked) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
