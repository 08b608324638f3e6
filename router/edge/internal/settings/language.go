package settings

import (
	"regexp"
	"slices"
	"strings"
)

// language says how the files of one kind of proxy add up. A nil expression matches no statement.
type language struct {
	split func(text string) (statements []string)
	join  func(files []*File) string // of two or more files, the widest first

	ordered bool           // the proxy runs a wider file to its end before a narrower one
	passive *regexp.Regexp // statements that neither refuse a request nor let it pass
	refuses *regexp.Regexp // statements that can only refuse a request
	passes  *regexp.Regexp // of all others, those that can let a request get round another file's login

	// list matches the statements that the proxy joins into a list in which the first match wins. Its group, if
	// any, is the name of the list.
	list *regexp.Regexp
}

var (
	// All files share one location, in which nginx has its own order. So only what is known to be safe adds up.
	nginx = &language{
		split: NginxStatements, join: joinNginx,
		passive: regexp.MustCompile(`(?s)^((client|proxy|grpc|keepalive|add)_\w+|(gzip|charset|limit_rate|sub_filter)\w*|expires|send_timeout|` +
			`default_type|(access|error)_log)\s.*;$|^include\s+(/etc/nginx/)?proxy_params;$`),
		refuses: regexp.MustCompile(`(?s)^((auth_|limit_req|limit_conn)\w*|allow|deny)\s.*;$|^rewrite\s.*\sbreak;$`),
		passes:  regexp.MustCompile(``),
		list:    regexp.MustCompile(`^(?:allow|deny)\s`),
	}
	haproxy = &language{
		split: lines, join: joinWith("\n"), ordered: true,
		passive: regexp.MustCompile(`^(http-response|http-after-response|timeout|compression|http-request\s+(set|add|del)-header)\s`),
		refuses: regexp.MustCompile(`^http-request\s+return\s+status\s+[45]\d\d\b`),
		passes:  regexp.MustCompile(`^(http-request|tcp-request\s+\w+)\s+(allow|accept|return|use-service|cache-use)\b|^(stats|[.]if)\s`),
		list:    regexp.MustCompile(`^acl\s+(\S+)`),
	}
	caddy = &language{
		split: lines, join: joinCaddy, ordered: true,
		passive: regexp.MustCompile(`^(header|request_header|encode|request_body|max_size)\s|^\}$`),
		refuses: regexp.MustCompile(`^respond\b.*\s[45]\d\d$`),
		passes:  regexp.MustCompile(`^(reverse_proxy|php_fastcgi|file_server|respond|import|invoke)\b`),
	}
	// Traefik chains the middlewares of all files, and package envoyroute merges their fields.
	yamlLanguage = &language{
		split: yamlKeys, join: joinWith("\n---\n"), ordered: true,
		passive: regexp.MustCompile(`^(headers|compress|buffering|(request|response)_headers_to_(add|remove)|\w+_limit_bytes):`),
	}

	byProxy     = map[string]*language{"nginx": nginx, "haproxy": haproxy, "caddy": caddy, "traefik": yamlLanguage, "envoy": yamlLanguage}
	byExtension = map[string]*language{".conf": nginx, ".cfg": haproxy, ".caddy": caddy, ".yml": yamlLanguage, ".yaml": yamlLanguage, ".json": yamlLanguage}
)

func matches(r *regexp.Regexp, statement string) bool { return r != nil && r.MatchString(statement) }

// isPassive reports whether a file certainly has no login.
func (f *File) isPassive() bool {
	return !slices.ContainsFunc(f.statements, func(s string) bool { return !matches(f.language.passive, s) })
}

// getsRound returns a statement of f that could let a request pass which the other file refuses, or "".
func (f *File) getsRound(other *File, isWider bool) string {
	l := f.language
	if other.isPassive() {
		return ""
	}
	theirs := other.lists()
	for name, own := range f.lists() {
		if theirs[name] != nil && !slices.Equal(own, theirs[name]) {
			return own[0]
		}
	}
	for _, s := range f.statements {
		comesFirst := isWider || !l.ordered
		if comesFirst && matches(l.passes, s) && !matches(l.passive, s) && !matches(l.refuses, s) {
			return s
		}
	}
	return ""
}

func (f *File) lists() map[string][]string {
	lists := map[string][]string{}
	for _, s := range f.statements {
		if matches(f.language.list, s) {
			name := strings.Join(f.language.list.FindStringSubmatch(s)[1:], "")
			lists[name] = append(lists[name], s)
		}
	}
	return lists
}

// nginxToken matches a comment, a quoted string, a word, or punctuation.
var nginxToken = regexp.MustCompile(`#.*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|(?:\$\{\w+\}|[^\s;{}])+|[;{}]`)

// NginxStatements returns the directives of a text. A block is one of them, and so is an unfinished end.
func NginxStatements(text string) (statements []string) {
	depth := 0
	start := -1
	for _, at := range nginxToken.FindAllStringIndex(text, -1) {
		token := text[at[0]:at[1]]
		if start < 0 && token[0] != '#' {
			start = at[0]
		}
		switch token {
		case "{":
			depth++
		case "}":
			depth--
		}
		if ends := token == ";" || token == "}"; ends && depth <= 0 {
			statements = append(statements, text[start:at[1]])
			start = -1
		}
	}
	if start >= 0 {
		statements = append(statements, text[start:])
	}
	return statements
}

// lines returns the lines that are neither empty nor comments.
func lines(text string) (statements []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			statements = append(statements, line)
		}
	}
	return statements
}

// yamlKeys returns the first line, and all lines that are not indented.
func yamlKeys(text string) (statements []string) {
	for line := range strings.Lines(text) {
		isKey := len(statements) == 0 || !strings.ContainsAny(line[:1], " -")
		if isKey && len(lines(line)) > 0 {
			statements = append(statements, line)
		}
	}
	return statements
}

func joinWith(separator string) func([]*File) string {
	return func(files []*File) string { return strings.Join(textsOf(files), separator) }
}

// joinNginx leaves out what a wider file has said, because nginx refuses most directives the second time.
func joinNginx(files []*File) string {
	var all []string
	for _, f := range files {
		all = append(all, slices.DeleteFunc(slices.Clone(f.statements), func(s string) bool { return slices.Contains(all, s) })...)
	}
	return strings.Join(all, "\n")
}

// joinCaddy gives each file a block. Caddy sorts the directives within a handle, and keeps the order of a route.
// Of several handles side by side, it would run only one.
func joinCaddy(files []*File) string {
	return "route {\nroute {\nhandle {\n" + strings.Join(textsOf(files), "\n}\n}\nroute {\nhandle {\n") + "\n}\n}\n}"
}
