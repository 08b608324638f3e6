package canary_test

import (
	"strings"
	"testing"
)

// After any holds.json, the core must keep running, save what it can read again, and pass a good change.
func FuzzRestoreSurvivesAnyFile(f *testing.F) {
	const (
		m1    = `{"worker":"w1","id":"m1","digest":"1"}`
		least = "-9223372036854775808"
		most  = "9223372036854775807"
	)
	topic := func(fields string) string { return `{"region":"iad","app":"web",` + fields + `}` }
	hold := func(fields string) string {
		return topic(`"hold":{"suspects":[` + m1 + `],"proxies":["a","b"],` + fields + `}`)
	}
	numbers := func(n string) string {
		return hold(strings.ReplaceAll(`"since_unix_ms":N,"tries":N,"failed":N,"others":N,"working":N,"working_at_home":N,"at_home":true`, "N", n))
	}
	for _, topics := range []string{
		``, `null`, `{}`, `{"region":"no such/region","app":"*"}`,
		topic(`"hold":{}`), topic(`"hold":{"proxies":["a"]}`), topic(`"hold":{"suspects":[{}],"proxies":[""]}`),
		topic(`"hold":{"suspects":[` + m1 + `,` + m1 + `],"proxies":["a","a"]}`),
		topic(`"denied":[{},` + m1 + `,` + m1 + `]`),
		topic(`"denied":[{"worker":"w1","id":"m1","since_unix_ms":` + least + `}]`),
		hold(`"tries":2,"at_home":true,"hurt":true,"after_answer":true,"reserves":["c","nobody"]`),
		hold(`"tries":1,"failed":5,"after_answer":true`),
		hold(`"tries":2`) + `,` + hold(`"at_home":true`) + `,` + topic(`"denied":[`+m1+`]`),
		numbers("0"), numbers("-1"), numbers(least), numbers(most),
	} {
		f.Add([]byte("[" + topics + "]"))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		p := newPlayer()
		if p.restore(file) != nil {
			t.Skip("the router refuses this file")
		}
		p.do("holds; wait 1s; restart; join a b c home=iad; join d home=fra; join e; holds; start m1; start m2; wait 20s; holds")
		p.do("deny m1; release m1; release m2; end m1")
		for range 10 {
			p.do("answer a b c d e; wait 40s")
		}
		if strings.Contains(p.state, "untried") || strings.Contains(p.state, "soaking") {
			t.Errorf("all proxies answer, and the state is %q", p.state)
		}
		p.do("restart; off")
	})
}
