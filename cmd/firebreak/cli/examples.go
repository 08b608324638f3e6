package cli

// examples maps the path of a command to its example. The examples contain no
// addresses, because a context, a variable or a running 'firebreak dev'
// provides them. Tests parse all examples and run most of them.
var examples = map[string]string{
	"firebreak bench query":   `  firebreak bench query --rate 100 --duration 10s`,
	"firebreak bench publish": `  firebreak bench publish --rate 50 --duration 10s`,
	"firebreak bench lookup":  `  firebreak bench lookup --rate 1000 --duration 10s`,
	"firebreak bench watch":   `  firebreak bench watch --rate 10 --duration 10s`,
	"firebreak dev compare":   `  firebreak dev compare --fault storm`,
	"firebreak dev upgrade":   `  firebreak dev upgrade --from /usr/bin/firebreak`,
	"firebreak dev ctl":       `  firebreak dev ctl status`,
	"firebreak run":           `  firebreak run --role region -c /etc/firebreak/region.toml`,
}
