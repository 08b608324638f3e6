// Package recheck checks a machine from its row alone, while its source cannot confirm it. The
// worker daemon does so for a source that fails, and the node for a daemon that is silent.
// Both also watch whether a machine's ports stay open. Package evidence says what the results mean.
package recheck

import (
	"cmp"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// Encode returns a check as its row stores it, such as "http:/healthz passes=3". Every reader of
// the region sees that text. So it is empty for a check that may hold a secret: one with a command,
// a header or a query.
func Encode(c check.Check) string {
	if c.Kind == "" || c.Kind == check.Command || c.Header != "" || strings.Contains(c.Path, "?") {
		return ""
	}
	text := strings.TrimSuffix(string(c.Kind)+":"+c.Path, ":")
	for _, setting := range [][2]string{
		{"service", c.Service}, {"host", c.Host}, {"status", c.Status},
		{"interval", c.Interval.String()}, {"timeout", c.Timeout.String()},
		{"passes", strconv.Itoa(c.Passes)}, {"failures", strconv.Itoa(c.Failures)},
	} {
		if value := setting[1]; value != "" && value != "0s" && value != "0" {
			text += " " + setting[0] + "=" + url.QueryEscape(value)
		}
	}
	return text
}

// Decode is the inverse of Encode. It returns the zero Check for a text that it does not understand,
// because half a check could pass where the whole would fail.
func Decode(text string) check.Check {
	short, settings, _ := strings.Cut(text, " ")
	c, err := check.Parse(short)
	for setting := range strings.FieldsSeq(settings) {
		err = cmp.Or(err, apply(&c, setting))
	}
	if err != nil || c.Validate() != nil {
		return check.Check{}
	}
	return c
}

func apply(c *check.Check, setting string) error {
	name, escaped, _ := strings.Cut(setting, "=")
	value, err := url.QueryUnescape(escaped)
	if err != nil {
		return err
	}
	switch name {
	case "service":
		c.Service = value
	case "host":
		c.Host = value
	case "status":
		c.Status = value
	case "interval":
		c.Interval, err = time.ParseDuration(value)
	case "timeout":
		c.Timeout, err = time.ParseDuration(value)
	case "passes":
		c.Passes, err = strconv.Atoi(value)
	case "failures":
		c.Failures, err = strconv.Atoi(value)
	default:
		return strconv.ErrSyntax
	}
	return err
}

// SocketOf returns the first address of a row, with the port of a TCP or UDP service. An empty name
// means the first one. If there is no such service, the port is 0.
func SocketOf(row *regionv1.Machine, service string, udp bool) (_ netip.AddrPort, ok bool) {
	if len(row.Addresses) == 0 {
		return netip.AddrPort{}, false
	}
	address, _ := netip.ParseAddr(row.Addresses[0])
	for _, s := range row.Services {
		if isUDP(s) == udp && (service == "" || strings.EqualFold(service, cmp.Or(s.Name, "http"))) {
			return netip.AddrPortFrom(address, uint16(s.Port)), true
		}
	}
	return netip.AddrPortFrom(address, 0), false
}

// isUDP reports whether a service uses UDP. All others use TCP.
func isUDP(s *regionv1.Service) bool { return strings.EqualFold(s.Protocol, "udp") }
