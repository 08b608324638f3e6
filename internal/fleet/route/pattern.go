package route

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// The limits of a pattern, in bytes.
const (
	MaxHost     = 253
	MaxPath     = 200
	maxDNSLabel = 63
)

// PrivateDomain has the names by which apps call each other. They are never public.
const PrivateDomain = "firebreak.internal"

// Pattern is a set of URLs. Apart from a leading "*.", it has only letters, digits and "._~-/", so it
// is one word in the configuration of every proxy.
type Pattern struct {
	Host string `json:"host"`           // in lower case; may begin with "*."
	Path string `json:"path,omitempty"` // a prefix of whole segments, such as "/api"; empty for all paths
}

// ParsePattern parses HOST or HOST/PATH. It drops "https://", and a dot or slash at the end of either.
func ParsePattern(text string) (Pattern, error) {
	host, path, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(text), "https://"), "/")
	p := Pattern{Host: lower(strings.TrimSuffix(host, ".")), Path: strings.TrimSuffix("/"+path, "/")}
	if err := cmp.Or(checkHost(p.Host), checkPath(p.Path)); err != nil {
		return Pattern{}, fmt.Errorf("route %.80q: %w", text, err)
	}
	return p, nil
}

// ParseDomain parses a domain to which an edge is limited.
func ParseDomain(text string) (string, error) {
	p, err := ParsePattern(text)
	if err != nil || p.Path != "" || p.IsWildcard() {
		return "", fmt.Errorf("domain %.80q: want a name such as example.com, which includes all names below it", text)
	}
	return p.Host, nil
}

func checkHost(host string) error {
	switch {
	case strings.Contains(host, ":"):
		return errors.New("leave out the scheme and the port, as in shop.example.com/api")
	case strings.ContainsFunc(host, func(r rune) bool { return r >= utf8.RuneSelf }):
		return errors.New("write the host name in ASCII, and an international name in Punycode (xn--)")
	case len(host) > MaxHost:
		return fmt.Errorf("the host name is over the limit of %d bytes", MaxHost)
	case inDomain(host, PrivateDomain):
		return fmt.Errorf("names in %s are private, and need no route: use a public name", PrivateDomain)
	}
	labels := strings.Split(strings.TrimPrefix(host, "*."), ".")
	for _, label := range labels {
		if !isWord(label, "-") || len(label) > maxDNSLabel || strings.Trim(label, "-") != label {
			return errors.New("want a host name of letters, digits and hyphens, such as shop.example.com or *.example.com")
		}
	}
	if strings.Trim(labels[len(labels)-1], "0123456789") == "" {
		return errors.New("want a host name, not a number or an IP address")
	}
	return nil
}

func checkPath(path string) error {
	if len(path) > MaxPath {
		return fmt.Errorf("the path is over the limit of %d bytes", MaxPath)
	}
	for _, segment := range strings.Split(path, "/")[1:] {
		if !isWord(segment, "._~-") || segment == "." || segment == ".." {
			return errors.New("want a path of letters, digits and ._~-, such as /api/v1, which includes all paths below it")
		}
	}
	return nil
}

// isWord reports whether a text is not empty, and has only ASCII letters, digits and the other characters.
func isWord(text, others string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(others, r)
	})
}

// lower changes only ASCII letters. strings.ToLower would turn the Kelvin sign into k.
func lower(text string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, text)
}

func inDomain(host, domain string) bool { return host == domain || strings.HasSuffix(host, "."+domain) }

// WildcardOf returns the wildcard that includes a host name, or "" if none can.
func WildcardOf(host string) string {
	if dot := strings.IndexByte(host, '.'); dot > 0 {
		return "*" + host[dot:]
	}
	return ""
}

// String returns the pattern as ParsePattern reads it.
func (p Pattern) String() string { return p.Host + p.Path }

// IsWildcard reports whether the host begins with "*.".
func (p Pattern) IsWildcard() bool { return strings.HasPrefix(p.Host, "*.") }

func (p Pattern) includes(path string) bool { return Includes(p.Path, path) }

// Includes reports whether a path is another one, or lies below it.
func Includes(prefix, path string) bool {
	rest, found := strings.CutPrefix(path, prefix)
	return found && (rest == "" || rest[0] == '/')
}

// intersect returns the URLs that two patterns have in common, if there are any.
func (p Pattern) intersect(other Pattern) (Pattern, bool) {
	shared := p
	if WildcardOf(other.Host) == p.Host {
		shared.Host = other.Host
	}
	if p.includes(other.Path) {
		shared.Path = other.Path
	}
	return shared, (other.Host == shared.Host || other.Host == WildcardOf(shared.Host)) && other.includes(shared.Path)
}

// precedes reports whether a pattern is matched before another that has some of its URLs.
func (p Pattern) precedes(other Pattern) bool {
	if p.Host != other.Host {
		return other.IsWildcard()
	}
	return len(p.Path) > len(other.Path)
}

// ComparePatterns orders patterns by host, and then by path.
func ComparePatterns(a, b Pattern) int {
	return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Path, b.Path))
}
