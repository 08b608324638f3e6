package routes

import (
	"os"
	"strings"
	"testing"
)

const forgedIP = "192.0.2.1"

// removedHeaders have values that frameworks believe.
var removedHeaders = []string{
	"Forwarded: for=" + forgedIP + ";host=evil.test;proto=https", "Forwarded-For: " + forgedIP, "X-Forwarded: for=" + forgedIP,
	"X-Real-IP: " + forgedIP, "Client-IP: " + forgedIP, "X-Client-IP: " + forgedIP, "X-Cluster-Client-IP: " + forgedIP,
	"X-Forwarded-Server: evil.test", "X-Host: evil.test", "X-Original-Host: evil.test", "X-Forwarded-Port: 99999",
	"X-Forwarded-Protocol: ssl", "X-Forwarded-Scheme: https", "X-Forwarded-Ssl: on",
	"X-Scheme: https", "X-Url-Scheme: https", "Front-End-Https: on",
	"X-Forwarded-Prefix: /evil", "X-Forwarded-Uri: /evil", "X-Original-URL: /evil", "X-Rewrite-URL: /evil",
	"SCRIPT_NAME: /evil", "PATH_INFO: /evil",
}

func TestTheManualListsTheRemovedHeaders(t *testing.T) {
	text, err := os.ReadFile("../../../../../docs/reference/requests.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, header := range removedHeaders {
		if name, _, _ := strings.Cut(header, ":"); !strings.Contains(string(text), "`"+name+"`") {
			t.Errorf("the page does not list %s", name)
		}
	}
}
