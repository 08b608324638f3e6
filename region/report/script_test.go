package report_test

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/region/report"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the answers in testdata")

// TestScripts runs each script in testdata. Lines that begin with ">" are the output of
// the core; all others are its input.
//
//	at DURATION                       time passes until then, with ticks
//	clock DURATION                    the wall clock is so far ahead from now on
//	counts APP=N …                    the region's counts
//	members [unready] [alone] NODE …    candidates; also gateway=NODE for a further gateway, and evicted=NODE
//	up G | down G                     a session begins or ends
//	own G [APP=CLASS@TIMESTAMP[/NODE] …] [confirmed=NODE,…]   everything that a global node holds
//	shows G …                         a change of it
//	token G N
//	accepted G N
//	lost G APP TIMESTAMP | badnode G REASON | badrecord G APP REASON
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(data))
			if *rewrite {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(data), got); diff != "" {
				t.Errorf("-script +core:\n%s", diff)
			}
		})
	}
}

const wallAtStart = 1_000_000

var generation = appreport.Generation{Number: 1, Bits: 0xfeed}

type player struct {
	core *report.Core
	mono time.Duration
	skew time.Duration // of the wall clock
}

func (p *player) now() instant.Instant {
	return instant.Of(time.UnixMilli(wallAtStart).Add(p.skew), 0).Add(p.mono)
}

func play(t *testing.T, script string) string {
	t.Helper()
	p := &player{core: report.New(report.Config{Fleet: "test", Region: "iad", Node: "n1", Boot: 1, Generation: generation, Globals: 2})}
	var out strings.Builder
	for lines := bufio.NewScanner(strings.NewReader(script)); lines.Scan(); {
		line := lines.Text()
		if strings.HasPrefix(line, ">") {
			continue
		}
		fmt.Fprintln(&out, line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		word := strings.Fields(line)
		switch word[0] {
		case "at":
			for to := duration(t, word[1]); p.mono < to; p.ready(&out) {
				p.mono += 250 * time.Millisecond
				p.core.Tick(p.now())
			}
		case "clock":
			p.skew = duration(t, word[1])
		default:
			p.core.Step(p.now(), input(t, word))
			p.ready(&out)
		}
	}
	return out.String()
}

func duration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// ready prints the messages that the core sends.
func (p *player) ready(out *strings.Builder) {
	for _, m := range p.core.Ready() {
		fmt.Fprintf(out, "> %v to %d:", p.mono, m.Global)
		switch {
		case m.Confirmation != nil:
			c := m.Confirmation
			fmt.Fprintf(out, " confirm token %d, digest of %s, %d offered", c.Token, digestName(c.Digest), c.Offered)
			if c.Alone {
				fmt.Fprint(out, ", alone")
			}
		case m.Region != nil:
			fmt.Fprintf(out, " region timestamp %d", m.Region.Rank.Timestamp)
		}
		for _, r := range m.Presence {
			fmt.Fprintf(out, " %s=%d@%d", r.App, r.Class, r.Rank.Timestamp)
			if r.Class == 0 {
				fmt.Fprintf(out, " since %d", r.WithdrawnSince)
			}
		}
		fmt.Fprintln(out)
	}
}

// digestName returns the apps in the script whose digest this is.
func digestName(d appreport.Digest) string {
	h := appreport.NewHasher("test", "iad")
	apps := []fleet.App{"a", "b", "c"}
	for set := range 1 << len(apps) {
		sum, name := h.Region(self()), ""
		for i, app := range apps {
			if set&(1<<i) != 0 {
				sum, name = sum.Add(h.App(app)), name+string(app)
			}
		}
		if sum == d {
			return "{" + name + "}"
		}
	}
	return d.String()
}

func self() appreport.Region {
	return appreport.Region{Name: "iad", Gateways: []appreport.Gateway{{Node: "n1", Address: "n1:1"}}, Locality: "us", SchemaHash: 7}
}

func input(t *testing.T, word []string) report.Input {
	t.Helper()
	number := func(s string) int {
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatalf("%v: %v", word, err)
		}
		return n
	}
	rest := word[1:]
	switch word[0] {
	case "counts":
		counts := report.Counts{}
		for _, w := range rest {
			app, n, _ := strings.Cut(w, "=")
			counts = append(counts, report.Count{App: fleet.App(app), Claims: number(n)})
		}
		return counts
	case "members":
		s := self()
		m := report.Members{Fit: true, Gateways: s.Gateways, Locality: s.Locality, SchemaHash: s.SchemaHash}
		for _, w := range rest {
			switch w, node, _ := strings.Cut(w, "="); w {
			case "gateway":
				m.Gateways = append(m.Gateways, appreport.Gateway{Node: fleet.Worker(node), Address: node + ":1"})
				continue
			case "evicted":
				m.Known = append(m.Known, fleet.Worker(node))
				continue
			case "unready":
				m.Fit = false
				continue
			case "alone":
				m.Alone = true
				continue
			}
			m.Candidates = append(m.Candidates, fleet.Worker(w))
		}
		return m
	case "up", "down":
		return report.Connected{Global: number(rest[0]), Up: word[0] == "up"}
	case "own", "shows":
		return own(t, word, number)
	case "token":
		return report.Token{Global: number(rest[0]), Token: uint64(number(rest[1]))}
	case "accepted":
		return report.Accepted{Global: number(rest[0]), Records: number(rest[1])}
	case "lost":
		app := rest[1]
		if app == "region" {
			app = ""
		}
		return report.Refused{Global: number(rest[0]), App: fleet.App(app), Code: report.Lost, WinningStamp: uint64(number(rest[2]))}
	case "badnode":
		return report.Refused{Global: number(rest[0]), Code: report.BadNode, Reason: strings.Join(rest[1:], " ")}
	case "badrecord":
		return report.Refused{Global: number(rest[0]), App: fleet.App(rest[1]), Code: report.BadRecord, Reason: strings.Join(rest[2:], " ")}
	}
	t.Fatalf("unknown line %v", word)
	return nil
}

// own parses the records of a global node; the region's own record is always included.
func own(t *testing.T, word []string, number func(string) int) report.GlobalRows {
	t.Helper()
	in := report.GlobalRows{Global: number(word[1]), Full: word[0] == "own", Last: true}
	rec := self()
	rec.Rank = appreport.Rank{Generation: generation, Timestamp: 1, Reporter: "n1"}
	in.Region = &rec
	for _, w := range word[2:] {
		if list, ok := strings.CutPrefix(w, "confirmed="); ok {
			for n := range strings.SplitSeq(list, ",") {
				in.Confirmed = append(in.Confirmed, fleet.Worker(n))
			}
			continue
		}
		app, what, _ := strings.Cut(w, "=")
		what, by, _ := strings.Cut(what, "/")
		if by == "" {
			by = "n1"
		}
		class, timestamp, _ := strings.Cut(what, "@")
		r := appreport.Record{
			Region: "iad", App: fleet.App(app), Class: appreport.Class(number(class)),
			Rank: appreport.Rank{Generation: generation, Timestamp: uint64(number(timestamp)), Reporter: fleet.Worker(by)},
		}
		if r.Class == 0 {
			r.WithdrawnSince = int64(r.Rank.Timestamp)
		}
		in.Presence = append(in.Presence, r)
	}
	return in
}
