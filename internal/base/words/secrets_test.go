package words_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
)

func TestSecretsInURLsAreHidden(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		`"https://ann:hush@example.org/a" is invalid`:    `"https://SECRET@example.org/a" is invalid`,
		"git+https://hush@example.org/a.git@v1":          "git+https://SECRET@example.org/a.git@v1",
		"https://ann@example.org:hu@sh@example.org":      "https://SECRET@example.org",
		"https://ann:hu/sh@example.org/a.git@v1":         "https://SECRET@example.org/a.git@v1",
		"tls://ann:hush@a:4222,tls://:hush@b:4222":       "tls://SECRET@a:4222,tls://SECRET@b:4222",
		"'https://example.org/a?v=1&private_token=hush'": "'https://example.org/a?v=1&private_token=SECRET'",
		"a.dsc?X-Amz-Signature=hush&v=1":                 "a.dsc?X-Amz-Signature=SECRET&v=1",
	} {
		if got := words.HideSecrets(message); got != want {
			t.Errorf("%s: got %s, want %s", message, got, want)
		}
	}
}

func TestURLsWithoutSecretsAreKept(t *testing.T) {
	t.Parallel()
	for _, message := range []string{
		"git+ssh://git@example.org:22/a.git@v1", "git+https://example.org:8443/a.git@v1", "git+https://[::1]:8443/a.git@v1",
		"git+file:///a:b@v1", "git+https://example.org/a#gh-pages:packages", "postgres://ann@db/log",
		"http://example.org:8080 or ann@example.org", "https://example.org/evidence?signatures=all", "pkg:deb/debian/a@1?arch=all",
	} {
		if got := words.HideSecrets(message); got != message {
			t.Errorf("got %s, want %s", got, message)
		}
	}
}
