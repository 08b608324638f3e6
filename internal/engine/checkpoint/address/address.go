// Package address parses where checkpoints of databases are stored: the path of a
// directory, or s3://BUCKET/PREFIX in S3-compatible object storage. An address
// contains no secrets.
package address

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Role is the value of Credentials that uses the role of the cloud instance.
const Role = "role"

// Address is a directory or a part of a bucket.
type Address struct {
	Dir    string // path of the directory; empty for a bucket
	Bucket string
	Prefix string // within the bucket; empty for the whole bucket

	Endpoint    string // URL of the storage; empty means Amazon S3
	Region      string // empty means the region from the environment
	Style       string // position of the bucket's name in URLs: "host" or "path"; empty means host for Amazon S3, else path
	Credentials string // path of a file, or Role; empty means the environment
	Encryption  string // on the server: AES256 or aws:kms; empty means the bucket's setting
	Key         string // id of the key for aws:kms; empty means the bucket's key

	text string
}

// String returns the address as the user wrote it.
func (a Address) String() string { return a.text }

// Short returns the address with no parameters but the endpoint.
func (a Address) Short() string {
	if !a.Remote() {
		return a.text
	}
	short, _, _ := strings.Cut(a.text, "?")
	if a.Endpoint != "" {
		short += "?endpoint=" + a.Endpoint
	}
	return short
}

// Remote reports whether the checkpoints go to object storage.
func (a Address) Remote() bool { return a.Dir == "" }

// parameters sets the fields of an address from its URL parameters.
var parameters = map[string]func(a *Address, value string) error{
	"endpoint": func(a *Address, v string) error {
		u, err := url.Parse(v)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.User != nil {
			return fmt.Errorf("endpoint %q: want a URL such as https://s3.example.net", v)
		}
		a.Endpoint = v
		return nil
	},
	"region": func(a *Address, v string) error { a.Region = v; return nil },
	"style": func(a *Address, v string) error {
		a.Style = v
		return oneOf("style", v, "path", "host")
	},
	"credentials": func(a *Address, v string) error {
		if a.Credentials = v; v != Role && !filepath.IsAbs(v) {
			return fmt.Errorf("credentials %q: want the absolute path of a credentials file, or the word 'role'", v)
		}
		return nil
	},
	"encryption": func(a *Address, v string) error {
		a.Encryption = v
		return oneOf("encryption", v, "AES256", "aws:kms")
	},
	"key": func(a *Address, v string) error { a.Key = v; return nil },
}

func oneOf(name, value string, words ...string) error {
	if slices.Contains(words, value) {
		return nil
	}
	return fmt.Errorf("%s %q: want %s", name, value, strings.Join(words, " or "))
}

// accessPoint matches the name of an Amazon access point, which may replace the
// bucket. url.Parse would refuse it as a host.
var accessPoint = regexp.MustCompile(`^s3://(arn:[^/?#@]+:accesspoint[:/][^/?#@]+)`)

// Parse parses an address. Its error lists everything that is wrong.
func Parse(text string) (Address, error) {
	scheme, _, ok := strings.Cut(text, "://")
	switch {
	case text == "":
		return Address{}, errors.New("the checkpoint address is empty: want a directory or s3://BUCKET/PREFIX")
	case !ok:
		return Address{Dir: text, text: text}, nil
	case scheme != "s3":
		return Address{}, fmt.Errorf("%q: want the path of a directory, or s3://BUCKET/PREFIX", text)
	}
	point := accessPoint.FindStringSubmatch(text)
	plain := text
	if point != nil {
		plain = strings.Replace(text, point[1], "point", 1)
	}
	u, err := url.Parse(plain)
	if err != nil {
		return Address{}, err // url.Parse names the text
	}
	if u.User != nil { // the error must not repeat the credentials
		return Address{}, errors.New("an object storage address must not contain credentials: set them in the environment, or add credentials=FILE")
	}
	a := Address{Bucket: u.Host, Prefix: strings.Trim(u.Path, "/"), text: text}
	if point != nil {
		a.Bucket = point[1]
	}
	var errs []error
	if a.Bucket == "" {
		errs = append(errs, errors.New("the address has no bucket name: want s3://BUCKET/PREFIX"))
	}
	if u.Fragment != "" {
		errs = append(errs, fmt.Errorf("the address must not contain %q, which starts a URL fragment", "#"))
	}
	query, err := url.ParseQuery(u.RawQuery)
	errs = append(errs, err)
	known := slices.Sorted(maps.Keys(parameters))
	for _, name := range slices.Sorted(maps.Keys(query)) {
		set, ok := parameters[name]
		switch {
		case !ok:
			errs = append(errs, fmt.Errorf("unknown parameter %q: want %s", name, strings.Join(known, ", ")))
		case len(query[name]) > 1:
			errs = append(errs, fmt.Errorf("parameter %q is given twice", name))
		default:
			errs = append(errs, set(&a, query[name][0]))
		}
	}
	if a.Key != "" && a.Encryption != "aws:kms" {
		errs = append(errs, errors.New("the parameter 'key' requires encryption=aws:kms"))
	}
	if err := errors.Join(errs...); err != nil {
		return Address{}, fmt.Errorf("%s: %w", text, err)
	}
	return a, nil
}
