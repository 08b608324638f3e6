// Package redact removes the secrets of health checks from text that leaves the host. Rows and alarms
// reach every reader of the fleet, while a check's URL may have a password or a key.
package redact

import (
	"regexp"
	"strings"
	"unicode"
)

const omitted = "…"

var scheme = regexp.MustCompile(`^(?i:https?:|grpc:|tcp:)?/*`)

// URL returns a URL, a path or the short form of a check without its credentials and its query. The
// text may be malformed. All that follows a space is left out too, because the text may be a command.
func URL(text string) string {
	text = strings.TrimSpace(text)
	start := scheme.FindString(text)
	rest := text[len(start):]
	at := strings.LastIndexByte(rest, '@')
	if i := strings.IndexFunc(rest, func(r rune) bool { return r == '?' || unicode.IsSpace(r) }); i >= 0 {
		switch {
		case i < at: // either a password has the ?, or a query has the @
			return start + omitted
		case rest[i] == '?':
			rest = rest[:i] + "?" + omitted
		default:
			rest = rest[:i] + " " + omitted
		}
	}
	if at >= 0 {
		rest = omitted + rest[at:]
	}
	return start + rest
}

// secretURL matches a URL with credentials or a query, from its first slash.
var secretURL = regexp.MustCompile(`(//[^\s"]*@|/[^\s"]*\?[^\s"])(\\"|[^\s"])*`)

// Text returns a sentence without the credentials and queries of the URLs in it.
func Text(text string) string { return secretURL.ReplaceAllStringFunc(text, URL) }

// httpStatus matches a status code as Consul, curl, wget and Cause write it.
var httpStatus = regexp.MustCompile(`(?:HTTP(?:/[\d.]+| [A-Z]+ \S+:)?|returned error:) ([1-5]\d\d)\b`)

// causes has the phrases that Cause returns, each followed by other ways to say it.
var causes = [][]string{
	{"connection refused"},
	{"connection reset"},
	{"no route to host"},
	{"network is unreachable"},
	{"no such host", "could not resolve host"},
	{"TTL expired"},
	{"timed out", "i/o timeout", "deadline exceeded", "exceeded timeout"},
	{"cannot connect", "failed to connect"},
	{"TLS error", "x509: ", "tls: "},
	{"gRPC NOT_SERVING", "NOT_SERVING"},
	{"permission denied", "operation not permitted"},
	{"command not found", "executable file not found", ": not found"},
	{"no such file"},
}

// Cause returns why a check failed, given what it printed, or "" if that is not recognized. The result
// is an HTTP status or a fixed phrase, because no filter can find the secrets in a response's body.
func Cause(output string) string {
	if m := httpStatus.FindStringSubmatch(output); m != nil {
		return "HTTP " + m[1]
	}
	output = strings.ToLower(output)
	for _, phrases := range causes {
		for _, phrase := range phrases {
			if strings.Contains(output, strings.ToLower(phrase)) {
				return phrases[0]
			}
		}
	}
	return ""
}
