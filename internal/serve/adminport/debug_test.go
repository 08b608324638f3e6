package adminport

import "testing"

func TestWhatLooksLikeASecretIsRemoved(t *testing.T) {
	for text, want := range map[string]string{
		"dial https://me:pass@s3.example.net/x failed":                "dial https://REMOVED@s3.example.net/x failed",
		"Authorization: Bearer abc.def, retry":                        "Authorization: Bearer REMOVED retry",
		`GET "/a?X-Amz-Signature=12ab&n=1" 403`:                       `GET "/a?X-Amz-Signature=REMOVED&n=1" 403`,
		"a\n-----BEGIN EC PRIVATE KEY-----\nMHc\n-----END EC PRIVATE": "a\n-----BEGIN EC PRIVATE KEY-----REMOVED-----END EC PRIVATE",
		"key = \"/etc/firebreak/tls/w1.key\" 10.0.0.1:7400 w1/m@3":    "key = \"/etc/firebreak/tls/w1.key\" 10.0.0.1:7400 w1/m@3",
	} {
		if got := string(withoutSecrets([]byte(text))); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
