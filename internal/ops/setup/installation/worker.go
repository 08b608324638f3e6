package installation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

const workerAdminPort = 7802

// Setting is the value of a key in a table of a configuration file.
type Setting struct{ Table, Key, Value string }

// ServicesDir returns the directory of service files that a new worker.toml names.
func (l Layout) ServicesDir() string { return filepath.Join(l.Config, "services") }

// SecretsDir returns the directory of the tokens and keys of sources. Only the worker daemon can read it.
func (l Layout) SecretsDir() string { return filepath.Join(l.Config, "worker") }

// LoadWorker reads the configuration file of the worker daemon. It returns nil if there is none.
func (l Layout) LoadWorker() (*config.Worker, error) {
	f, err := l.Load(config.RoleWorker)
	w, _ := f.(*config.Worker)
	return w, err
}

// DraftWorker returns the text of worker.toml with these settings, and its values. All other lines of an
// existing file stay. A new file is for the role beside node.
func (l Layout) DraftWorker(node *config.Region, settings []Setting) ([]byte, *config.Worker, error) {
	path := l.ConfigFile(config.RoleWorker)
	text, err := configfile.ReadText(path)
	if errors.Is(err, fs.ErrNotExist) {
		text = l.newWorkerText(node)
	} else if err != nil {
		return nil, nil, err
	}
	for _, s := range settings {
		text = SetKey(text, s.Table, s.Key, strconv.Quote(s.Value))
	}
	f, err := config.Parse(config.RoleWorker, path, text)
	if err == nil && slices.ContainsFunc(settings, func(s Setting) bool { return !s.holdsIn(f) }) {
		err = errors.New("the file has a multi-line value, which this command cannot edit")
	}
	if err != nil {
		var lines []string
		for _, s := range settings {
			lines = append(lines, fmt.Sprintf("%s.%s = %q", s.Table, s.Key, s.Value))
		}
		return nil, nil, exit.Usagef("%s would be invalid with %s: change the flag, or edit the file yourself\n%w",
			path, strings.Join(lines, ", "), err)
	}
	return text, f.(*config.Worker), nil
}

func (l Layout) newWorkerText(node *config.Region) []byte {
	var t fileText
	t.line("%s You may edit it: 'firebreak config example --role worker' has all keys.", heading)
	t.key("socket", node.Socket)
	if ip, _, err := net.SplitHostPort(node.Admin); err == nil { // hosts that share a machine differ in it
		t.key("admin", hostPort(ip, workerAdminPort))
	}
	t.table("files", "dir", l.ServicesDir())
	return t.text
}

var (
	tableLine = regexp.MustCompile(`^\s*\[\s*["']?([^\s"'\]]*)`)
	keyLine   = regexp.MustCompile(`^\s*["']?(\w+)["']?\s*=\s*(?:"(?:[^"\\]|\\.)*"|'[^']*'|\[[^\]]*\])`)
)

func (s Setting) holdsIn(f config.File) bool {
	return slices.ContainsFunc(configfile.Fields(f), func(field configfile.Field) bool {
		return field.Key == s.Table+"."+s.Key && field.Value.String() == s.Value
	})
}

// SetKey returns the text of a configuration file with a value, which is a string or a list in TOML. It
// replaces an old value in its place, and keeps a comment after it. The caller must check the result, which
// is wrong if that value has several lines.
func SetKey(text []byte, inTable, key, value string) []byte {
	lines := strings.SplitAfter(strings.TrimSuffix(string(text), "\n")+"\n", "\n")
	set := key + " = " + value
	table, end := "", 0 // end is the line after the last key of inTable
	for i, line := range lines {
		if m := tableLine.FindStringSubmatch(line); m != nil {
			table = m[1]
		}
		if rest := strings.TrimSpace(line); table != inTable || rest == "" || rest[0] == '#' {
			continue
		}
		if m := keyLine.FindStringSubmatch(line); m != nil && m[1] == key {
			lines[i] = set + line[len(m[0]):]
			return []byte(strings.Join(lines, ""))
		}
		end = i + 1
	}
	if end == 0 {
		end, set = len(lines), "\n["+inTable+"]\n"+set
	}
	return []byte(strings.Join(slices.Insert(lines, end, set+"\n"), ""))
}

// WriteWorker writes the secrets of sources, given by their paths, and then worker.toml. It creates the
// directory of service files.
func (l Layout) WriteWorker(text []byte, f *config.Worker, secrets map[string][]byte) error {
	account, err := l.WorkerAccount()
	if err != nil {
		return err
	}
	for path, data := range secrets {
		if err := errors.Join(account.makeDir(l.SecretsDir()), identity.ReplaceFile(path, data, 0o600)); err != nil {
			return err
		}
	}
	if f.Files.Dir != "" {
		if err := account.makeReadable(f.Files.Dir); err != nil {
			return fmt.Errorf("create the directory of service files: %w", err)
		}
	}
	return l.Write(config.RoleWorker, text)
}

// RemoveWorker stops the units that the worker daemon pulls in. It removes the daemon's secrets, its drop-in
// and its firewall, and last its configuration file. It renames a file that somebody wrote by hand, and returns
// the new path.
func (l Layout) RemoveWorker(ctx context.Context) (renamedTo string, _ error) {
	l.stopHooks(ctx)
	if err := errors.Join(os.RemoveAll(l.SecretsDir()), l.setDropIn(ctx, ""), l.removeFirewall(ctx)); err != nil {
		return "", err
	}
	path := l.ConfigFile(config.RoleWorker)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if l.OriginOf(config.RoleWorker).Drafted {
		return "", os.Remove(path)
	}
	return path + ".left", os.Rename(path, path+".left")
}
