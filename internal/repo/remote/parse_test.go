package remote

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAddressesAreParsed(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]Address{
		"store:packages/apt/":              {text: "store:packages/apt"},
		"git+git@example.org:a/b#pages":    {text: "git+git@example.org:a/b#pages", url: "git@example.org:a/b", branch: "pages", path: ""},
		"git+ssh://h:22/a#site/pages:a/b/": {text: "git+ssh://h:22/a#site/pages:a/b", url: "ssh://h:22/a", branch: "site/pages", path: "a/b"},
	} {
		if got, err := Parse(text); got != want {
			t.Errorf("%s: got %#v and %v, want %#v", text, got, err, want)
		}
	}
}

func TestAWrongAddressIsAUsageErrorWithoutItsPassword(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "a\nb", strings.Repeat("a", maxAddress+1), "https://example.org/a#pages", "git@example.org:a/b",
		"git+https://example.org/a", "git+#pages", "git+url#*", "git+url#pages:../a", "git+url#pages:/a", "git+url#pages:a/.git",
		"git+https://user:secret@example.org/a#pages", "https://user:secret@example.org/a",
	} {
		_, err := Parse(text)
		if failure.StatusOf(err) != failure.Usage {
			t.Fatalf("%q: got %v, want a usage error", text, err)
		}
		if len(failure.Advice(err)) == 0 {
			t.Errorf("%q: %v has no hint", text, err)
		}
		if strings.Contains(failure.InlineAdvice(err).Error(), "secret") {
			t.Errorf("%v shows the password", err)
		}
	}
}

func TestAnAddressIsPrintedWithoutTheSecretsOfAConnectionString(t *testing.T) {
	t.Parallel()
	a := testkit.Must(Parse(`:s3,region=eu,secret_access_key="a,b:c",session_token=d:packages/apt`))
	if got, want := a.String(), ":s3,region=eu,secret_access_key=SECRET,session_token=SECRET:packages/apt"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("store:packages/apt/")
	f.Add("git+https://example.org/a#pages:apt")
	f.Add("git+url#pages:a/../..")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(a.text); again != a {
			t.Errorf("%#v is parsed again as %#v, %v", a, again, err)
		}
		if a.path != "" && !filepath.IsLocal(a.path) {
			t.Errorf("the path %q leaves the branch", a.path)
		}
	})
}

func FuzzParseRecord(f *testing.F) {
	sum := strings.Repeat("1", 64)
	f.Add([]byte(sum + "  pool/a b.deb\n" + unknownDigest.String() + "  pool/a b.deb\n"))
	f.Add([]byte(sum + "  ../outside\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := parseRecord(data)
		if err != nil {
			return
		}
		for name := range r {
			if !filepath.IsLocal(name) {
				t.Errorf("%q leaves the directory", name)
			}
		}
		again, err := parseRecord(r.marshal())
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(again.marshal(), r.marshal()) {
			t.Errorf("%q is parsed again as %q", r.marshal(), again.marshal())
		}
	})
}

func TestEachFileIsUploadedBeforeTheFilesThatLeadToIt(t *testing.T) {
	t.Parallel()
	sum := strings.Repeat("1", 64)
	for want, names := range [stepCount][]string{
		stepLists:       {"dists/stable/main/binary-amd64/by-hash/SHA256/" + sum, "repodata/" + sum + "-primary.xml.gz"},
		stepPackages:    {"pool/main/d/dists/dists_1_all.deb", "Packages/a/a.rpm", "a-1-1-any.pkg.tar.zst"},
		stepEvidence:    {"a-1-1-any.pkg.tar.zst.sig", "a-1-1-any.pkg.tar.sig", "index.html"},
		stepTrust:       {"evidence/trust.json", "evidence/notices.json", "evidence/.inventory.json"},
		stepSwitch:      {"dists/stable/InRelease", "main.files", "main.files.sig", "main.files.tar.gz"},
		stepBesideIndex: {"dists/stable/main/binary-amd64/Packages", "repodata/repomd.xml.evidence.json", "main.db.sig"},
		stepSignature:   {"repodata/repomd.xml.asc"},
		stepLast:        {"dists/stable/Release", "repodata/repomd.xml", "main.db", markerName},
	} {
		for _, name := range names {
			if got := stepOf(name); got != step(want) {
				t.Errorf("%s is in step %d, want %d", name, got, want)
			}
		}
	}
}
