package repoindex_test

import (
	"crypto/ed25519"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// aptRoot returns a directory with settings that use nothing of this machine. Its one source
// is the directory repo, with the given options.
func aptRoot(t *testing.T, options string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "var/lib/apt/lists/partial"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "apt.conf"), fmt.Appendf(nil, `Dir %q;
Dir::State::status "/dev/null";
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
APT::Architecture "amd64";
APT::Architectures { "amd64"; };
APT::Sandbox::User "root";
Acquire::Languages "none";
`, dir))
	for _, file := range []string{"etc/apt/apt.conf.d/empty", "etc/apt/preferences.d/empty", "etc/apt/sources.list.d/empty.list"} {
		write(t, filepath.Join(dir, file), nil)
	}
	write(t, filepath.Join(dir, "etc/apt/sources.list"), fmt.Appendf(nil, "deb [%s] copy:%s/repo stable main\n", strings.ReplaceAll(options, "DIR", dir), dir))
	return dir
}

var aptVersion = regexp.MustCompile(`(?m)^Package: (.*)\n Version: (.*)$`)

func compareList(t *testing.T, r random) (theirs string, ours error) {
	t.Helper()
	list, dir := generateList(r), aptRoot(t, "")
	write(t, filepath.Join(dir, "Packages"), []byte(list))
	entries, ours := readList(list)
	dump, theirs := runClient(t, dir, "apt-cache", "--with-source", "./Packages", "dump")
	if ours != nil || theirs != "" {
		return theirs, ours
	}
	var got, want, patterns, downloads []string
	for _, m := range aptVersion.FindAllStringSubmatch(dump, -1) {
		got = append(got, m[1]+" "+m[2])
	}
	for _, e := range entries {
		native := e.Architecture == "amd64" || e.Architecture == "all"
		if name := e.Name; e.Version != "" {
			if !native {
				name += ":" + e.Architecture
			}
			want = append(want, name+" "+e.Version)
		}
		if e.Irregular == "" && native {
			source := regexp.QuoteMeta(e.Source)
			if e.Source == e.Name {
				source += "|" // apt keeps an empty value, and uses the package's name where it needs one
			}
			patterns = append(patterns, fmt.Sprintf(`?narrow(?exact-name("%s"),?source-package("^(%s)$"),?source-version("^%s$"))`,
				e.Name, source, regexp.QuoteMeta(e.SourceVersion)))
			downloads = append(downloads, fmt.Sprintf("%s/%s %s_%s_%s %d SHA256:%s", dir, e.File, e.Name, e.Version, e.Architecture, e.Size, e.SHA256))
		}
	}
	wantSameLines(t, list, got, want)
	if len(patterns) == 0 {
		return "", nil
	}
	uris, theirs := runClient(t, dir, "apt-get", append([]string{"--with-source", "./Packages", "--print-uris", "download"}, patterns...)...)
	if theirs != "" { // apt fails at some lengths of a last paragraph that no empty line follows
		return theirs, nil
	}
	got = nil
	for _, line := range lines(uris) {
		line, _ = url.PathUnescape(line)
		if w := strings.Fields(line); len(w) == 4 { // 'file:PATH' NAME_VERSION_ARCHITECTURE.deb SIZE DIGEST
			line = fmt.Sprintf("%s %s %s %s", path.Clean(strings.TrimPrefix(strings.Trim(w[0], "'"), "file:")), strings.TrimSuffix(w[1], path.Ext(w[1])), w[2], w[3])
		}
		got = append(got, line)
	}
	wantSameLines(t, list, got, downloads)
	return "", nil
}

// signed returns the InRelease of a text, and the certificate for it.
func signed(t *testing.T, text string) (message, certificate []byte) {
	t.Helper()
	key, created := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), time.Unix(1_600_000_000, 0)
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: "Test", Created: created}, key)
	if err != nil {
		t.Fatal(err)
	}
	signature, err := openpgp.SignText(c, key, []byte(text), openpgp.Options{Created: created})
	if err != nil {
		t.Fatal(err)
	}
	if message, err = openpgp.EncodeCleartext([]byte(text), signature); err != nil {
		t.Fatal(err)
	}
	return message, c.Binary()
}

// aptUpdate has apt fetch a repository, with InRelease or with an unsigned Release.
func aptUpdate(t *testing.T, text string, files repository, sign bool) (dir, complaints string) {
	t.Helper()
	if sign {
		dir = aptRoot(t, "signed-by=DIR/key.gpg")
		message, certificate := signed(t, text)
		write(t, filepath.Join(dir, "key.gpg"), certificate)
		write(t, filepath.Join(dir, "repo/dists/stable/InRelease"), message)
	} else {
		dir = aptRoot(t, "trusted=yes")
		write(t, filepath.Join(dir, "repo/dists/stable/Release"), []byte(text))
	}
	for name, data := range files {
		write(t, filepath.Join(dir, "repo/dists/stable", name), data)
	}
	_, complaints = runClient(t, dir, "apt-get", "-qq", "update")
	return dir, complaints
}

func compareRelease(t *testing.T, r random) (theirs string, ours error) {
	t.Helper()
	text, files := generateRepository(t, r)
	entries, ours := files.read(text, nil)
	dir, theirs := aptUpdate(t, text, files, r.IntN(2) == 0 && openpgp.CheckText([]byte(text)) == nil)
	if strings.Contains(theirs, "GPG error") || strings.Contains(theirs, "not signed") {
		t.Errorf("apt refuses the signature over %q: %s", text, theirs)
	}
	if ours != nil || theirs != "" {
		return theirs, ours
	}
	release, err := repoindex.ParseRelease([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	if names, _ := runClient(t, dir, "apt-cache", "pkgnames"); names != "" {
		about, _ := runClient(t, dir, "apt-get", "indextargets", "--format", "$(ORIGIN)|$(LABEL)|$(SUITE)|$(CODENAME)|$(METAKEY)")
		got = []string{strings.TrimSpace(regexp.MustCompile(`\$\([A-Z]+\)`).ReplaceAllString(about, "")) + "|" + strings.TrimSpace(names)}
	}
	for _, e := range entries {
		if e.List == main {
			want = append(want, strings.Join([]string{release.Origin, release.Label, release.Suite, release.Codename, e.List, e.Name}, "|"))
		}
	}
	if len(got) > 0 { // else apt has skipped a list that is not for it
		wantSameLines(t, text, got, want)
	}
	return "", nil
}

var aptExpired = regexp.MustCompile(`is expired \(invalid since (\d+)d (\d+)h (\d+)min (\d+)s\)`)

// apt shows a time only by saying how long ago a Release file expired.
func TestAptReadsTheSameTimes(t *testing.T) {
	t.Parallel()
	files := repository{main: []byte(entry("foo", 1))}
	for text, spelled := range timesThatAptReads {
		before := time.Now().Unix()
		_, complaints := aptUpdate(t, "Valid-Until: "+text+"\n"+files.release(), files, false)
		after := time.Now().Unix()
		want, err := time.Parse(time.RFC3339, spelled)
		var days, hours, minutes, seconds int64
		if m := aptExpired.FindStringSubmatch(complaints); err == nil && m != nil {
			_, err = fmt.Sscan(strings.Join(m[1:], " "), &days, &hours, &minutes, &seconds)
		}
		if now := want.Unix() + ((days*24+hours)*60+minutes)*60 + seconds; err != nil || now < before-1 || now > after {
			t.Errorf("%q is not %s for apt: %v %s", text, spelled, err, complaints)
		}
	}
}
