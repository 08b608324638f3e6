// Package token defines the text with which a host joins a fleet. It has the secret, the addresses
// of the global nodes, and the fingerprints of the authorities that the host may trust.
package token

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Prefix begins every token, so that scanners for secrets can find it.
const Prefix = "fb1_"

// Limits of a token.
const (
	MaxGlobals = 5
	MaxPins    = 2
	maxText    = 16 << 10 // also of other texts from Encode
)

// Token lets hosts join in one role. Printing it shows no secret; Text does.
type Token struct {
	Fleet   string
	Role    config.Role
	Region  string   // for the role region only
	Home    string   // for the role edge only; may be empty
	Name    string   // the only name that may join; empty for any
	Globals []string // host:port of global nodes, in the order to try
	Pins    []string // fingerprints of authorities; a global node must have its certificate from one
	Secret  Secret

	ShortLived  bool // hosts join under a name from fleet.ShortLivedName
	ReadsTables bool // for the role edge only: hosts may read users' tables
}

// withTables follows the role in the text of a token with ReadsTables.
const withTables = "+tables"

// anyShortLived stands for the name in the text of a token for short-lived hosts. It is not a valid
// name, so no other token has it.
const anyShortLived = "*"

// Secret is the random part of a token.
type Secret [20]byte

// NewSecret returns a random secret.
func NewSecret() (s Secret) {
	_, _ = rand.Read(s[:]) // it never fails
	return s
}

// Hash returns what the issuer stores of a secret, in hex.
func (s Secret) Hash() string {
	sum := sha256.Sum256(s[:])
	return hex.EncodeToString(sum[:])
}

// ID returns the name of the token in lists and logs.
func (s Secret) ID() string { return s.Hash()[:12] }

// Format prints the id in place of the secret, for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(s.ID())) }

// MarshalText does the same for logs in JSON.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.ID()), nil }

// Identity returns the identity of a host that joins with t under a name.
func (t Token) Identity(name string) identity.ID {
	roles := map[config.Role]identity.Role{
		config.RoleRegion: identity.Node, config.RoleGlobal: identity.Global,
		config.RoleRouter: identity.Router, config.RoleEdge: identity.Client,
	}
	return identity.ID{Fleet: t.Fleet, Role: roles[t.Role], Region: t.Region, Name: name}
}

// Check returns an error that names every invalid part of t.
func (t Token) Check() error {
	if _, err := config.ParseRole(string(t.Role)); err != nil {
		return err
	}
	errs := []error{t.Identity("any").Check(), home.Check(t.Home), t.CheckShortLived()}
	if t.Home != "" && t.Role != config.RoleEdge {
		errs = append(errs, fmt.Errorf("the role %s has no home: only an edge has one", t.Role))
	}
	if t.Name != "" {
		errs = append(errs, fleet.Worker(t.Name).Check())
	}
	if len(t.Globals) == 0 || len(t.Globals) > MaxGlobals || len(t.Pins) == 0 || len(t.Pins) > MaxPins {
		errs = append(errs, fmt.Errorf("the token has %d addresses and %d CAs: want 1 to %d addresses, and 1 to %d CAs",
			len(t.Globals), len(t.Pins), MaxGlobals, MaxPins))
	}
	for _, address := range t.Globals {
		errs = append(errs, config.CheckDialable(address))
	}
	for _, pin := range t.Pins {
		if b, err := hex.DecodeString(pin); err != nil || len(b) != identity.FingerprintBytes {
			errs = append(errs, fmt.Errorf("%q is not a valid CA fingerprint", pin))
		}
	}
	return errors.Join(errs...)
}

// CheckShortLived returns an error if t is for short-lived hosts, and its role or name rules that out.
func (t Token) CheckShortLived() error {
	switch {
	case !t.ShortLived:
	case t.Role != config.RoleRegion && t.Role != config.RoleEdge:
		return errors.New("only region nodes and edges can be short-lived: omit --short-lived")
	case t.Name != "":
		return errors.New("a short-lived host gets a name of its own, so it replaces no host: omit --replace or --short-lived")
	}
	return nil
}

// A double click selects a whole word of this alphabet, and no shell needs quotes around it.
const alphabet = "abcdefghijklmnopqrstuvwxyz234567"

var encoding = base32.NewEncoding(alphabet).WithPadding(base32.NoPadding)

// Text returns the token with its secret. t must pass Check.
//
// After the prefix stand, in base 32: the secret; the number of pins in one byte; the pins; fleet,
// role, region or home, name and each address, separated by spaces; a CRC-32 of all that.
func (t Token) Text() string {
	b := append(t.Secret[:], byte(len(t.Pins)))
	for _, pin := range t.Pins {
		b, _ = hex.AppendDecode(b, []byte(pin)) // Check has decoded it
	}
	if t.ShortLived {
		t.Name = anyShortLived
	}
	if t.ReadsTables {
		t.Role += withTables
	}
	words := append([]string{t.Fleet, string(t.Role), cmp.Or(t.Region, t.Home), t.Name}, t.Globals...)
	b = append(b, strings.Join(words, " ")...)
	return Prefix + Encode(b)
}

// Encode returns data and its checksum as one word for people to paste. It may append to b.
func Encode(b []byte) string {
	return encoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// written matches a token, or its beginning.
var written = regexp.MustCompile("(?i)" + Prefix + "[a-z0-9]+")

// Hide returns a text without the secrets of the tokens in it, such as an error that repeats an argument.
func Hide(text string) string { return written.ReplaceAllLiteralString(text, Prefix+"...") }

var errDamaged = errors.New("the token is truncated or mistyped: copy the whole line that 'firebreak token create' printed")

// Parse finds a token in a text, which may be the whole line to paste, in quotes, or wrapped over
// several lines. No error has a part of the text.
func Parse(text string) (Token, error) {
	_, rest, found := strings.Cut(text, Prefix)
	if !found {
		return Token{}, errors.New("this is not a join token: 'firebreak token create' prints one, which begins with " + Prefix)
	}
	return decode(Decode(rest))
}

// Decode reads a word from Encode at the start of a text, also if it is wrapped over several lines. It
// returns nil if the word is damaged.
func Decode(text string) []byte {
	rest := text[:min(len(text), maxText)]
	if end := strings.IndexFunc(rest, func(r rune) bool {
		return !strings.ContainsRune(alphabet, r) && !unicode.IsSpace(r)
	}); end >= 0 {
		rest = rest[:end]
	}
	joined := ""
	for part := range strings.FieldsSeq(rest) { // the checksum shows where the token ends
		joined += part
		b, err := encoding.DecodeString(joined)
		if end := len(b) - crc32.Size; err == nil && end > 0 &&
			binary.BigEndian.Uint32(b[end:]) == crc32.ChecksumIEEE(b[:end]) {
			return b[:end]
		}
	}
	return nil
}

func decode(b []byte) (t Token, err error) {
	if len(b) <= len(t.Secret) {
		return Token{}, errDamaged
	}
	t.Secret = Secret(b)
	pins, b := int(b[len(t.Secret)]), b[len(t.Secret)+1:]
	if len(b) < pins*identity.FingerprintBytes {
		return Token{}, errDamaged
	}
	for range pins {
		t.Pins, b = append(t.Pins, hex.EncodeToString(b[:identity.FingerprintBytes])), b[identity.FingerprintBytes:]
	}
	words := strings.Split(string(b), " ")
	if len(words) < 5 {
		return Token{}, errDamaged
	}
	words[1], t.ReadsTables = strings.CutSuffix(words[1], withTables)
	t.Fleet, t.Role, t.Region, t.Name, t.Globals = words[0], config.Role(words[1]), words[2], words[3], words[4:]
	if t.Role == config.RoleEdge {
		t.Home = t.Region
		t.Region = ""
	}
	if t.Name == anyShortLived {
		t.Name = ""
		t.ShortLived = true
	}
	if t.Check() != nil {
		return Token{}, errors.New("this release cannot use the token: it may be from a newer release")
	}
	return t, nil
}
