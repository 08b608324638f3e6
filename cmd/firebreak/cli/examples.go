package cli

// examples maps the path of a command to its example. The examples contain no
// addresses, because a context, a variable or a running 'firebreak dev'
// provides them. Tests parse all examples and run most of them.
var examples = map[string]string{
	"firebreak app list":          `  firebreak app list`,
	"firebreak bench query":       `  firebreak bench query --rate 100 --duration 10s`,
	"firebreak bench publish":     `  firebreak bench publish --rate 50 --duration 10s`,
	"firebreak bench lookup":      `  firebreak bench lookup --rate 1000 --duration 10s`,
	"firebreak bench watch":       `  firebreak bench watch --rate 10 --duration 10s`,
	"firebreak canary deny":       `  firebreak canary deny iad/iad-1`,
	"firebreak canary list":       `  firebreak canary list`,
	"firebreak canary release":    "  firebreak canary release iad/iad-1\n  firebreak canary release iad/iad-1 --machine m-7",
	"firebreak clock reset":       `  firebreak clock reset --node iad/iad-1`,
	"firebreak debug":             `  firebreak debug --node iad/iad-1 -o report.tar.gz`,
	"firebreak dev compare":       `  firebreak dev compare --fault storm`,
	"firebreak dev upgrade":       `  firebreak dev upgrade --from /usr/bin/firebreak`,
	"firebreak dev ctl":           `  firebreak dev ctl status`,
	"firebreak explain":           `  firebreak explain web`,
	"firebreak machine confirm":   `  firebreak machine confirm --node iad/iad-1`,
	"firebreak machine destroy":   `  firebreak machine destroy m-7`,
	"firebreak machine get":       `  firebreak machine get m-7`,
	"firebreak machine list":      `  firebreak machine list --node iad/iad-1 --app web`,
	"firebreak machine move":      `  firebreak machine move m-7 --to ams/ams-2 --node iad/iad-1`,
	"firebreak machine publish":   `  firebreak machine publish m-7 --app web --address 10.0.0.7 --port http=8080 --node iad/iad-1`,
	"firebreak machine reconcile": `  firebreak machine reconcile -f machines.ndjson --node iad/iad-1`,
	"firebreak machine takeover": `  firebreak machine takeover m-7 --app web --address 10.0.0.9 --port http=8080 --node iad/iad-2
  firebreak machine takeover m-7 --node iad/iad-1`,
	"firebreak machine withdraw": `  firebreak machine withdraw m-7 --node iad/iad-1`,
	"firebreak node verify":      `  firebreak node verify --node iad/iad-1`,
	"firebreak region add":       `  firebreak region add fra`,
	"firebreak run":              `  firebreak run --role region -c /etc/firebreak/region.toml`,
	"firebreak schema apply": `  firebreak schema apply schema --node iad/iad-1
  firebreak schema apply schema --regions iad,ams --soak 10m`,
	"firebreak schema lint":      `  firebreak schema lint schema`,
	"firebreak schema plan":      `  firebreak schema plan schema --node iad/iad-1`,
	"firebreak wait":             `  firebreak wait w1/1/00c0ffee00c0ffee@42 --scope region --node iad/iad-1`,
	"firebreak watch":            "  firebreak watch web\n" + `  firebreak watch "SELECT id, state FROM fleet_machines WHERE app = ?" --arg web --node iad/iad-1`,
	"firebreak where":            `  firebreak where web`,
	"firebreak withheld discard": `  firebreak withheld discard 9f86d081884c7d65 --node iad/iad-1`,
	"firebreak withheld release": `  firebreak withheld release 9f86d081884c7d65 --node iad/iad-1`,
	"firebreak withheld show":    `  firebreak withheld show 9f86d081884c7d65 --node iad/iad-1`,
	"firebreak worker drain":     `  firebreak worker drain --node iad/iad-3`,
	"firebreak worker evict":     `  firebreak worker evict iad-3 --allow-shrink --node iad/iad-1`,
}
