package authority

import "testing"

func TestRenewedExcusesOnlyTheNamedProcessesThatReportNoCA(t *testing.T) {
	proxy := Process{Name: "edge/proxy-1", Answers: true}
	for name, c := range map[string]struct {
		other   Process
		refused bool
	}{
		"on the new CA":            {Process{Name: "iad/w1", Answers: true, Authority: "new", Trusts: []string{"new"}}, false},
		"named, but on the old CA": {Process{Name: "iad/w1", Answers: true, Authority: "old", Trusts: []string{"old"}}, true},
		"a forgotten proxy":        {Process{Name: "edge/proxy-2", Answers: true}, true},
		"silent":                   {Process{Name: "iad/w2"}, true},
	} {
		err := checkNobodyUses([]Process{proxy, c.other}, "old", []string{"edge/proxy-1", "iad/w1"})
		if (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
