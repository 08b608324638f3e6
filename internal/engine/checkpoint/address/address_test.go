package address_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
)

func TestAddressesAreDirectoriesOrBuckets(t *testing.T) {
	for text, want := range map[string]address.Address{
		"/mnt/backup":           {Dir: "/mnt/backup"},
		"s3://copies":           {Bucket: "copies"},
		"s3://copies/fleet/a/":  {Bucket: "copies", Prefix: "fleet/a"},
		"s3://copies?region=eu": {Bucket: "copies", Region: "eu"},
		"s3://copies/x?endpoint=https://s3.example.net:9000&credentials=/etc/keys&encryption=aws:kms&key=k1": {
			Bucket: "copies", Prefix: "x", Endpoint: "https://s3.example.net:9000", Credentials: "/etc/keys", Encryption: "aws:kms", Key: "k1",
		},
		"s3://copies?endpoint=http://127.0.0.1:9000&style=host&credentials=role":   {Bucket: "copies", Endpoint: "http://127.0.0.1:9000", Style: "host", Credentials: "role"},
		"s3://copies?endpoint=https://example.net/storage/v1/s3":                   {Bucket: "copies", Endpoint: "https://example.net/storage/v1/s3"},
		"s3://arn:aws:s3:eu-west-1:123456789012:accesspoint/ap/x?region=eu-west-1": {Bucket: "arn:aws:s3:eu-west-1:123456789012:accesspoint/ap", Prefix: "x", Region: "eu-west-1"},
	} {
		got, err := address.Parse(text)
		if err != nil || got.String() != text || got.Remote() != (want.Dir == "") {
			t.Errorf("%s: %v", text, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(address.Address{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}

func TestAWrongAddressSaysWhatIsWantedAndNoSecret(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "is empty",
		"gs://copies":                      "s3://BUCKET/PREFIX",
		"s3://":                            "has no bucket name",
		"s3:///x":                          "has no bucket name",
		"s3://AK:hidden@copies/x":          "credentials=FILE",
		"s3://c?endpont=http://x":          "endpoint, key, region, style",
		"s3://c?endpoint=s3.example.net":   "https://s3.example.net",
		"s3://c?endpoint=http://x/y?z":     "want a URL",
		"s3://c?region=a&region=b":         "twice",
		"s3://c?style=virtual":             "path or host",
		"s3://c?credentials=keys":          "absolute path",
		"s3://c?encryption=yes":            "AES256 or aws:kms",
		"s3://c?key=k1":                    "encryption=aws:kms",
		"s3://c?region=a;b":                "semicolon",
		"s3://c/x#y":                       "fragment",
		"s3://c?endpoint=http://a:hid@b.c": "want a URL",
	} {
		_, err := address.Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// Buckets of different stores may have the same name.
func TestAShortAddressTellsStoresApart(t *testing.T) {
	for text, want := range map[string]string{
		"/mnt/copies?":      "/mnt/copies?",
		"s3://copies/fleet": "s3://copies/fleet",
		"s3://copies/fleet?credentials=/etc/keys&endpoint=https://s3.example.net": "s3://copies/fleet?endpoint=https://s3.example.net",
	} {
		if a, err := address.Parse(text); err != nil || a.Short() != want {
			t.Errorf("%s is %s in short, %v; want %s", text, a.Short(), err, want)
		}
	}
}
