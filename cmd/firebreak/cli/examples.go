package cli

// examples maps the path of a command to its example. The examples contain no
// addresses, because a context, a variable or a running 'firebreak dev'
// provides them. Tests parse all examples and run most of them.
var examples = map[string]string{
	"firebreak bench query":   `  firebreak bench query --rate 100 --duration 10s`,
	"firebreak bench publish": `  firebreak bench publish --rate 50 --duration 10s`,
	"firebreak bench lookup":  `  firebreak bench lookup --rate 1000 --duration 10s`,
	"firebreak bench watch":   `  firebreak bench watch --rate 10 --duration 10s`,
	"firebreak clock reset":   `  firebreak clock reset --node iad/iad-1`,
	"firebreak debug":         `  firebreak debug --node iad/iad-1 -o report.tar.gz`,
	"firebreak dev compare":   `  firebreak dev compare --fault storm`,
	"firebreak dev upgrade":   `  firebreak dev upgrade --from /usr/bin/firebreak`,
	"firebreak dev ctl":       `  firebreak dev ctl status`,
	"firebreak node verify":   `  firebreak node verify --node iad/iad-1`,
	"firebreak region add":    `  firebreak region add fra`,
	"firebreak run":           `  firebreak run --role region -c /etc/firebreak/region.toml`,
	"firebreak schema apply": `  firebreak schema apply schema --node iad/iad-1
  firebreak schema apply schema --regions iad,ams --soak 10m`,
	"firebreak schema lint":      `  firebreak schema lint schema`,
	"firebreak schema plan":      `  firebreak schema plan schema --node iad/iad-1`,
	"firebreak withheld discard": `  firebreak withheld discard 9f86d081884c7d65 --node iad/iad-1`,
	"firebreak withheld release": `  firebreak withheld release 9f86d081884c7d65 --node iad/iad-1`,
	"firebreak withheld show":    `  firebreak withheld show 9f86d081884c7d65 --node iad/iad-1`,
}
