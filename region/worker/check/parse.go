package check

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/internal/machines/redact"
)

// The limits of a check.
const (
	minInterval = 100 * time.Millisecond
	maxInterval = time.Hour
	minTimeout  = 10 * time.Millisecond
	maxTimeout  = 5 * time.Minute
	maxCount    = 100
	maxPath     = 1024
	maxHost     = 255
	maxCommand  = 4096
)

// Parse reads the short form of a check: "http", "http:/healthz", "https:/healthz", "tcp",
// "grpc" or "grpc:pkg.Service". The text can name neither a command nor an address, so it may
// come from a label. An error has neither credentials nor a query.
func Parse(text string) (Check, error) {
	kind, path, _ := strings.Cut(strings.TrimSpace(text), ":")
	c := Check{Kind: Kind(strings.ToLower(kind)), Path: path}
	switch c.Kind {
	case HTTP, HTTPS, TCP, GRPC:
	default:
		return Check{}, fmt.Errorf("check %.80q: want http:/PATH, https:/PATH, tcp, grpc or grpc:SERVICE", redact.URL(text))
	}
	if err := c.validatePath(); err != nil {
		return Check{}, fmt.Errorf("check %.80q: %w", redact.URL(text), err)
	}
	return c, nil
}

// Validate returns an error that names every field that is out of its limits. The zero Check is
// valid.
func (c Check) Validate() error {
	if c == (Check{}) {
		return nil
	}
	var problems []string
	for _, err := range []error{
		c.validateKind(),
		c.validatePath(),
		c.validateHost(),
		c.validateStatus(),
		c.validateHeader(),
		validateDuration("interval", c.Interval, minInterval, maxInterval),
		validateDuration("timeout", c.Timeout, minTimeout, maxTimeout),
		validateCount("passes", c.Passes),
		validateCount("failures", c.Failures),
	} {
		if err != nil {
			problems = append(problems, err.Error())
		}
	}
	if problems != nil {
		return errors.New("check: " + strings.Join(problems, "; "))
	}
	return nil
}

func (c Check) validateKind() error {
	switch c.Kind {
	case HTTP, HTTPS, TCP, GRPC:
		if c.Command != "" {
			return fmt.Errorf("a check of kind %s cannot have a command: remove the key 'kind' or 'command'", c.Kind)
		}
	case Command:
		if strings.TrimSpace(c.Command) == "" || len(c.Command) > maxCommand || strings.Contains(c.Command, "\x00") {
			return fmt.Errorf("command: want 1 to %d bytes of text", maxCommand)
		}
	default:
		return fmt.Errorf("kind %.80q: want http, https, tcp, grpc or command", redact.URL(string(c.Kind)))
	}
	return nil
}

func (c Check) validatePath() error {
	const ownAddress = "a check always connects to its own machine, so it takes no address or port: write "
	switch {
	case c.Path == "":
	case len(c.Path) > maxPath:
		return fmt.Errorf("the path is over the limit of %d bytes", maxPath)
	case strings.ContainsFunc(c.Path, func(r rune) bool { return r <= ' ' || r > '~' || r == '#' }):
		return errors.New("the path has a space, a # or a character that is not printable ASCII: " +
			"encode it as in a URL, such as %20 for a space")
	case c.isHTTP() && strings.HasPrefix(c.Path, "//"):
		path := "/PATH"
		if u, err := url.Parse(c.Path); err == nil && !strings.HasPrefix(u.Path, "//") {
			path = redact.URL(u.RequestURI())
		}
		return fmt.Errorf(ownAddress+"%s:%s", c.Kind, path)
	case c.isHTTP():
		if c.Path[0] != '/' {
			return fmt.Errorf("the path must start with /, as in %s:/healthz", c.Kind)
		}
	case c.Kind == GRPC:
		if strings.ContainsAny(c.Path, "/:") || strings.Trim(c.Path, "0123456789") == "" {
			return errors.New(ownAddress + "grpc, or grpc:SERVICE")
		}
	case c.Kind == TCP:
		return errors.New(ownAddress + "tcp")
	default:
		return errors.New("only HTTP and gRPC checks have a path: remove the path")
	}
	return nil
}

func (c Check) validateHost() error {
	const allowed = "abcdefghijklmnopqrstuvwxyz0123456789-_.:[]"
	switch {
	case c.Host == "":
	case !c.isHTTP():
		return errors.New("only HTTP checks have a host: remove the host")
	case len(c.Host) > maxHost || strings.ContainsFunc(c.Host, func(r rune) bool {
		return !strings.ContainsRune(allowed+"ABCDEFGHIJKLMNOPQRSTUVWXYZ", r)
	}):
		return fmt.Errorf("host %.80q: want a name for the Host header, such as shop.example.com", redact.URL(c.Host))
	}
	return nil
}

func validateDuration(name string, d, low, high time.Duration) error {
	if d != 0 && (d < low || d > high) {
		return fmt.Errorf("%s %v: want %v to %v", name, d, low, high)
	}
	return nil
}

func validateCount(name string, n int) error {
	if n < 0 || n > maxCount {
		return fmt.Errorf("%s %d: want 1 to %d", name, n, maxCount)
	}
	return nil
}

func (c Check) isHTTP() bool { return c.Kind == HTTP || c.Kind == HTTPS }
