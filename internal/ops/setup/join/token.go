package join

import (
	"errors"
	"io"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// TokenSource has the places from which a token may come.
type TokenSource struct {
	Args     []string // the token, perhaps in pieces, or "-" for In
	File     string   // a path, or "-" for In
	Variable string   // counts if the others are empty
	In       io.Reader
}

// Read returns the token, or the zero value if there is none. No error has a part of a secret.
func (s TokenSource) Read() (t token.Token, err error) {
	text := strings.Join(s.Args, " ")
	switch {
	case len(s.Args) > 0 && s.File != "":
		err = errors.New("give the token as an argument or in a file, not both")
	case text == "-" || s.File == "-":
		text, err = textfile.ReadAll(s.In)
	case s.File != "":
		text, err = textfile.Read(s.File)
	case len(s.Args) == 0 && s.Variable == "":
		return t, nil
	case len(s.Args) == 0:
		text = s.Variable
	}
	if err == nil {
		t, err = token.Parse(text)
	}
	if t.Identity(t.Name).IsReader() {
		err = errors.New("it is for a person, not a host: paste the whole line, which begins with 'firebreak access accept'")
	}
	if err != nil {
		return t, exit.Usagef("token: %s", token.Hide(err.Error()))
	}
	return t, nil
}
