package labelparser

import "strings"

// syntax is the way in which a source writes keys.
type syntax struct {
	prefix    string
	fold      func(key string) string  // removes the differences between keys that do not matter
	spell     func(name string) string // turns a name of this package into a folded key without its prefix
	typos     bool                     // a misspelt prefix gets a warning
	templated bool                     // an empty value or a ${…} is what a template failed to fill in

	// The words of messages.
	noun, item, equals, noCheck, noPort string
	noService                           string // a format for the checked service, and the list of TCP services
}

var labelSyntax = syntax{
	prefix: "firebreak.",
	fold:   unchanged,
	spell:  unchanged,
	typos:  true,

	noun: "label", item: "label", equals: "=",
	noCheck:   "the container has no check: add a label such as firebreak.check=http:/healthz",
	noPort:    "label firebreak.check: a check needs a TCP port: remove the label, and use HEALTHCHECK",
	noService: "label firebreak.check.service=%.80q: want one of the container's TCP services: %s",
}

var metaSyntax = syntax{
	prefix:    "firebreak-",
	fold:      func(key string) string { return strings.ReplaceAll(strings.ToLower(key), "_", "-") },
	spell:     strings.NewReplacer(".", "-", "_", "-").Replace,
	templated: true,

	noun: "meta", item: "key", equals: " = ",
	noCheck:   `the meta has no check: add a key such as firebreak-check = "http:/healthz"`,
	noPort:    "meta firebreak-check: a check needs a TCP port: remove the key, or register a port",
	noService: "meta firebreak-check-service = %.80q: want one of the registration's TCP services: %s",
}

var tagSyntax = syntax{
	prefix:    "firebreak.",
	fold:      strings.ToLower,
	spell:     unchanged,
	templated: true,

	noun: "tag", item: "key", equals: "=",
	noCheck: "the tags have no check: add a tag such as firebreak.check=http:/healthz",
}

func unchanged(text string) string { return text }
