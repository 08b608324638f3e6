package envoyroute

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	basicauthv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/basic_auth/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Settings are the fields that a user adds to a route.
type Settings = *routev3.Route

// ParseSettings adds up texts in YAML or JSON. Lists are joined, and a later value wins. But no text may replace
// a filter or a fixed answer, which may be a login. Envoy may still refuse the result: see TrialOf.
func ParseSettings(texts ...string) (Settings, error) {
	sum := &routev3.Route{}
	for _, text := range texts {
		s, err := parseOne(text)
		if err != nil {
			return nil, err
		}
		for name, config := range s.GetTypedPerFilterConfig() {
			if earlier := sum.GetTypedPerFilterConfig()[name]; earlier != nil && !proto.Equal(earlier, config) {
				return nil, fmt.Errorf("two files configure the filter %s", name)
			}
		}
		if answers := sum.GetAction() != nil && sum.GetRoute() == nil; answers && s.GetAction() != nil {
			return nil, errors.New("one file replaces the redirect or direct_response of another")
		}
		proto.Merge(sum, s)
	}
	return sum, nil
}

func parseOne(text string) (Settings, error) {
	s := &routev3.Route{}
	if err := decode(s, text); err != nil {
		return nil, fmt.Errorf("want the fields of an Envoy route: %w", err)
	}
	if s.GetMatch() != nil {
		return nil, errors.New("remove the field match: the name of the file says which URLs it covers")
	}
	// Envoy ignores the configuration of a filter that the listener lacks, which would lose a login.
	filters := map[string]proto.Message{"basic_auth": &basicauthv3.BasicAuthPerRoute{}, "lua": &luav3.LuaPerRoute{}}
	for name, config := range s.GetTypedPerFilterConfig() {
		if !config.MessageIs(filters[name]) {
			return nil, fmt.Errorf("filter %q: want basic_auth with a BasicAuthPerRoute, or lua with a LuaPerRoute", name)
		}
	}
	if err := forward("", Trial, s).Validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// TrialOf returns a configuration that Envoy accepts only if it can use the settings. It refuses a whole
// configuration for one bad route, so settings must pass here before they join the others.
func TrialOf(s Settings) *routev3.RouteConfiguration {
	return &routev3.RouteConfiguration{Name: Trial, VirtualHosts: []*routev3.VirtualHost{virtualHost("*", forward("", Trial, s))}}
}

func decode(m proto.Message, text string) error {
	var fields map[string]any
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&fields); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !errors.Is(decoder.Decode(new(any)), io.EOF) {
		return errors.New("write them as one YAML document")
	}
	data, err := json.Marshal(fields)
	if err != nil || fields == nil {
		return err
	}
	return protojson.Unmarshal(data, m)
}
