package labelparser

import "strings"

// IsTag reports whether a tag of Consul or Nomad is a setting: firebreak.KEY=VALUE.
func IsTag(tag string) bool {
	tag = strings.ToLower(strings.TrimSpace(tag))
	return strings.HasPrefix(tag, tagSyntax.prefix) && strings.Contains(tag, "=")
}

// WithTags returns a parser that also reads the settings among these tags. If a key is both in a tag
// and in the meta, the meta counts. But routes add up, and enable=false counts in either place.
func (p Parser) WithTags(tags []string) Parser {
	ofTags := Parser{syntax: tagSyntax, names: p.names}
	p.tagged = nil
	for _, tag := range tags {
		if IsTag(tag) {
			key, value, _ := strings.Cut(tag, "=")
			p.tagged = append(p.tagged, ofTags.entries(map[string]string{strings.TrimSpace(key): value})...)
		}
	}
	return p
}

// OptsIn reports whether the key enable or a route asks for the machine. Call Disabled first.
func (p Parser) OptsIn(all map[string]string) bool {
	for _, e := range p.entries(all) {
		if (e.name == "enable" || isRoute(e.name)) && strings.TrimSpace(e.value) != "" {
			return true
		}
	}
	return false
}
