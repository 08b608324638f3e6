package canary_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// apps are those of the region iad. Each proxy watches both.
var apps = []fleet.App{"web", "api"}

// do carries out commands that semicolons separate. It panics at a malformed one.
//
//	join PROXY… [home=REGION]      each connects; with a home, by its watch that has iad
//	join PROXY… … subscribe=later  each connects, and subscribes only with the command subscribe
//	answer | fail PROXY…           each answers the batch that it owes
//	leave | goodbye PROXY…         each disconnects, without or with a goodbye
//	mute | unmute PROXY…           each stops answering pings, or answers the next ones
//	progress PROXY… for=DURATION   time passes, and each reports every 100 ms that its check runs
//	hung PROXY… [app=APP]          each reports that its check hangs, and suspects the app
//	start | stop | end | evict MACHINE… [app=APP] [image=TEXT]   the region reports a change
//	release | deny MACHINE         an operator decides
//	off                            an operator switches the canaries off
//	holds                          lists the holds
//	wait DURATION                  time passes
//	freeze DURATION                time passes, and the router does not run
//	restart                        a new core gets the saved holds, and has no proxies
//	reset                          everything begins anew
func (p *player) do(commands string) {
	for command := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(command)
		var names []string
		options := map[string]string{}
		for _, word := range words[1:] {
			if key, value, ok := strings.Cut(word, "="); ok {
				options[key] = value
			} else {
				names = append(names, word)
			}
		}
		p.doOne(words[0], names, options)
		p.settle()
	}
}

func (p *player) doOne(verb string, names []string, options map[string]string) {
	switch verb {
	case "join":
		for _, name := range names {
			x := p.join(name, fleet.Region(options["home"]))
			if options["subscribe"] != "later" {
				p.subscribe(x)
			}
		}
	case "start", "stop", "end", "evict":
		for _, name := range names {
			p.change(verb, name, options)
		}
	case "progress":
		p.progress(names, duration(options["for"]))
	case "release":
		p.Release("iad", "w1", fleet.MachineID(names[0]))
	case "deny":
		p.Deny("iad", "w1", fleet.MachineID(names[0]))
	case "off":
		p.SetOff(true)
	case "holds":
		p.listHolds()
	case "wait":
		p.wait(duration(names[0]))
	case "freeze":
		p.now += duration(names[0])
	case "restart":
		p.restart()
	case "reset":
		*p = *newPlayer()
	default:
		for _, name := range names {
			p.doAtProxy(verb, p.proxy(name), options)
		}
	}
}

func (p *player) doAtProxy(verb string, x *proxy, options map[string]string) {
	switch verb {
	case "answer":
		p.answer(x, "")
	case "fail":
		p.answer(x, "it is broken")
	case "subscribe":
		p.subscribe(x)
	case "mute", "unmute":
		x.mute = verb == "mute"
	case "hung":
		p.Hung(x.id, []fleet.App{fleet.App(options["app"])})
	case "goodbye":
		p.Goodbye(x.id)
		p.leave(x)
	case "leave":
		p.leave(x)
	default:
		panic("unknown command " + verb)
	}
}

func duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		panic(err)
	}
	return d
}

func (p *player) join(name string, home fleet.Region) *proxy {
	hello := canary.Hello{Name: name, Checks: true, AllApps: true, Home: home}
	if home == "iad" {
		hello.Part = canary.AtHome
	} else if home != "" {
		hello.Part = canary.Abroad
	}
	x := &proxy{name: name, id: p.Join(hello)}
	p.proxies = append(p.proxies, x)
	return x
}

func (p *player) subscribe(x *proxy) {
	for _, app := range apps {
		note := canary.Note{Kind: canary.Watched, Watcher: x.id}
		note.Topic = canary.Topic{Region: "iad", App: app}
		p.Note(note)
	}
}

func (p *player) leave(x *proxy) {
	p.Leave(x.id)
	p.proxies = slices.DeleteFunc(p.proxies, func(o *proxy) bool { return o == x })
}

func (p *player) change(verb, machine string, options map[string]string) {
	p.version++
	topic := canary.Topic{Region: "iad", App: fleet.App(cmp.Or(options["app"], "web"))}
	ch := canary.Change{
		Row: canary.Row{Topic: topic, Worker: "w1", ID: fleet.MachineID(machine)}, Version: p.version,
		Serves: verb == "start", Withdraws: verb != "start", Stops: verb == "stop", Evicts: verb == "evict", Ended: verb == "end",
	}
	if !ch.Ended {
		ch.Machine = packed.Machine(verb + machine + options["image"])
	}
	p.Note(canary.Note{Kind: canary.Changed, Change: ch})
}

func (p *player) progress(names []string, length time.Duration) {
	const every = 100 * time.Millisecond
	for range length / every {
		p.wait(every)
		for _, name := range names {
			p.Progress(p.proxy(name).id, every)
		}
		p.settle()
	}
}

func (p *player) listHolds() {
	holds := p.Holds()
	if len(holds) == 0 {
		p.logf("list", "no holds")
	}
	for _, h := range holds {
		p.logf("list", "%s at %v since %v, trouble %v, denied %v", canary.Names(h.Change), h.Proxies, h.Since, h.Trouble, h.Denied)
	}
}

// restart passes the holds through their file. The clock and the versions of the new core begin at zero.
func (p *player) restart() {
	file, err := json.Marshal(p.Save(p.start))
	if err != nil {
		panic(err)
	}
	p.logf("list", "holds.json: %s", file)
	*p = player{Core: canary.New(), start: p.start.Add(p.now), log: p.log}
	if err := p.restore(file); err != nil {
		panic(err)
	}
}

func (p *player) restore(file []byte) error {
	var saved []canary.Saved
	if err := json.Unmarshal(file, &saved); err != nil {
		return fmt.Errorf("read holds: %w", err)
	}
	p.Restore(saved, p.start)
	return nil
}
