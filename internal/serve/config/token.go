package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// Tokens holds the tokens of a role's listeners. A listener without one has "".
type Tokens struct {
	HTTP, Postgres, PostgresReadOnly string
}

// All returns the tokens that are set.
func (t Tokens) All() []string {
	return slices.DeleteFunc([]string{t.HTTP, t.Postgres, t.PostgresReadOnly}, func(token string) bool { return token == "" })
}

// tokenFiles returns the path of each token's file.
func tokenFiles(f File) Tokens {
	switch f := f.(type) {
	case *Region:
		return Tokens{f.HTTP.TokenFile, f.Postgres.TokenFile, f.PostgresReadOnly.TokenFile}
	case *Router:
		return Tokens{HTTP: f.HTTP.TokenFile, Postgres: f.Postgres.TokenFile}
	}
	return Tokens{}
}

// ReadTokens reads the token files of a role, and reports the problems of all of them.
func ReadTokens(f File) (Tokens, error) {
	var errs []error
	read := func(table, path string) string {
		token, err := readToken(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s.token_file: %w", table, err))
		}
		return token
	}
	files := tokenFiles(f)
	tokens := Tokens{read("http", files.HTTP), read("postgres", files.Postgres), read("postgres_read_only", files.PostgresReadOnly)}
	return tokens, errors.Join(errs...)
}

// readToken returns "" if path is empty.
func readToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(text)
	switch {
	case token == "":
		return "", fmt.Errorf("%s is empty: write a token into it, or remove token_file from the configuration", path)
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", fmt.Errorf("%s must contain exactly one token: printable ASCII, without spaces or line breaks", path)
	}
	return token, nil
}
