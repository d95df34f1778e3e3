package repodir_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func run(t *testing.T, dir, name string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "LC_ALL=C", "SOURCE_DATE_EPOCH=1700000000")
	out, err := cmd.CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		t.Fatalf("%v: .ci/setup test installs it", err)
	}
	return string(out), err
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Check(t, err)
	return data
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o644)
	}
	testkit.Check(t, err)
}

// deb builds a package and returns its path.
func deb(t *testing.T, name, version, architecture string) string {
	t.Helper()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "p/DEBIAN/control"), fmt.Sprintf(
		"Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: A Person <person@example.org>\nDescription: %[1]s\n says so.\n .\n More.\n", name, version, architecture))
	write(t, filepath.Join(dir, "p/usr/share", name), version)
	file := filepath.Join(dir, fmt.Sprintf("%s_%s_%s.deb", name, version[strings.Index(version, ":")+1:], architecture))
	if out, err := run(t, dir, "dpkg-deb", "--root-owner-group", "-Zgzip", "--build", "p", file); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return file
}

// signer signs indexes as the HSM would.
type signer struct{ certificate *openpgp.Certificate }

var key = evidencetest.Ed25519("repository")

func newSigner(t *testing.T) *signer {
	t.Helper()
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: "repository <repository@example.org>", Created: time.Now().Truncate(time.Second).Add(-time.Hour), Lifetime: 24 * time.Hour}, key)
	testkit.Check(t, err)
	return &signer{c}
}

func (s *signer) sign(t *testing.T, index string) {
	t.Helper()
	data, err := os.ReadFile(index)
	testkit.Check(t, err)
	o := openpgp.Options{Created: time.Now().Truncate(time.Second)}
	if filepath.Base(index) != "Release" {
		signature, err := openpgp.SignBytes(s.certificate, key, data, o)
		testkit.Check(t, err)
		write(t, index+".sig", string(signature))
		return
	}
	signature, err := openpgp.SignText(s.certificate, key, data, o)
	if err == nil {
		data, err = openpgp.EncodeCleartext(data, signature)
	}
	testkit.Check(t, err)
	write(t, filepath.Join(filepath.Dir(index), "InRelease"), string(data))
}

// change is one opening of a repository; it returns the index that was written.
func change(t *testing.T, dir string, format policy.IndexFormat, s *signer, add []string, remove ...string) string {
	t.Helper()
	r, err := repodir.Open(dir, format, "stable")
	testkit.Check(t, err)
	return changeOpened(t, r, s, add, remove...)
}

func changeOpened(t *testing.T, r *repodir.Repository, s *signer, add []string, remove ...string) string {
	t.Helper()
	for _, file := range add {
		if err := r.Add(file); err != nil {
			t.Error(err)
		}
	}
	for _, file := range remove {
		if err := r.Remove(file); err != nil {
			t.Error(err)
		}
	}
	r.DropOldVersions()
	index, err := r.Write(r.NextDate(time.Now()), 0)
	testkit.Check(t, err)
	if index != "" {
		s.sign(t, index)
	}
	testkit.Check(t, errors.Join(r.Publish(), r.Close()))
	return index
}

// apt is a client that trusts the signer alone, and reaches the repository over HTTP.
type apt struct{ dir string }

func newApt(t *testing.T, s *signer, url string) *apt {
	t.Helper()
	return newAptFor(t, s, url, "amd64")
}

func newAptFor(t *testing.T, s *signer, url, architecture string) *apt {
	t.Helper()
	a := &apt{t.TempDir()}
	for _, sub := range []string{"lists/partial", "archives/partial"} {
		testkit.Check(t, os.MkdirAll(filepath.Join(a.dir, sub), 0o755))
	}
	write(t, filepath.Join(a.dir, "key.asc"), string(s.certificate.Armor()))
	write(t, filepath.Join(a.dir, "sources.list"), fmt.Sprintf("deb [signed-by=%s/key.asc] %s stable main\n", a.dir, url))
	write(t, filepath.Join(a.dir, "apt.conf"), fmt.Sprintf(`Dir::State::lists "%[1]s/lists"; Dir::State::status "/dev/null"; Dir::Cache "%[1]s";
Dir::Etc::sourcelist "%[1]s/sources.list"; Dir::Etc::sourceparts "/dev/null"; Dir::Etc::preferencesparts "/dev/null"; Dir::Etc::trusted "/dev/null"; Dir::Etc::trustedparts "/dev/null";
APT::Architecture "%[2]s"; APT::Architectures { "%[2]s"; }; APT::Sandbox::User "root"; APT::Update::Error-Mode "any"; Acquire::Languages "none";
`, a.dir, architecture))
	return a
}

func (a *apt) run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return run(t, a.dir, "apt-get", append([]string{"--config-file", "apt.conf"}, args...)...)
}

// offers returns the packages that the client knows, with their versions.
func (a *apt) offers(t *testing.T) []string {
	t.Helper()
	out, err := a.run(t, "update", "--option", "quiet=0") // without a terminal, apt hides its notices
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if strings.Contains(out, "doesn't support architecture") {
		t.Errorf("apt has a notice:\n%s", out)
	}
	out, err = run(t, a.dir, "apt-cache", "--config-file", "apt.conf", "dumpavail")
	if err != nil {
		t.Fatal(out)
	}
	var packages []string
	for line := range strings.Lines(out) {
		if name, is := strings.CutPrefix(line, "Package: "); is {
			packages = append(packages, strings.TrimSpace(name))
		}
		if version, is := strings.CutPrefix(line, "Version: "); is {
			packages[len(packages)-1] += " " + strings.TrimSpace(version)
		}
	}
	slices.Sort(packages)
	return packages
}

func serve(t *testing.T, dir string) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(s.Close)
	return s
}

func TestAptInstallsWhatIsListed(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	hello, doc := deb(t, "hello", "1:2.10-3", "amd64"), deb(t, "hello-doc", "2.10-3", "all")
	write(t, hello+".sig", "a signature")
	change(t, dir, policy.IndexApt, s, []string{hello, doc})
	server := serve(t, dir)
	client := newApt(t, s, server.URL)
	if got, want := client.offers(t), []string{"hello 1:2.10-3", "hello-doc 2.10-3"}; !slices.Equal(got, want) {
		t.Errorf("apt offers %q, want %q", got, want)
	}
	if out, err := client.run(t, "download", "hello", "hello-doc"); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(dir, "pool/stable", filepath.Base(hello)+".sig")); err != nil {
		t.Errorf("the package's signature: %v", err)
	}

	// A client that has the old Release file still gets the lists that it names.
	release, err := os.ReadFile(filepath.Join(dir, "dists/stable/Release"))
	testkit.Check(t, err)
	old, err := repoindex.ParseRelease(release)
	testkit.Check(t, err)
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "1:2.11-1", "amd64")}, doc)
	change(t, dir, policy.IndexApt, s, []string{deb(t, "world", "1", "all")})
	if got, want := client.offers(t), []string{"hello 1:2.11-1", "world 1"}; !slices.Equal(got, want) {
		t.Errorf("apt offers %q, want %q", got, want)
	}
	for _, f := range old.Files {
		if f.Size == 0 {
			continue
		}
		answer, err := server.Client().Get(server.URL + "/dists/stable/" + filepath.Dir(f.Name) + "/by-hash/SHA256/" + f.SHA256.String())
		testkit.Check(t, err)
		if n, err := io.Copy(io.Discard, answer.Body); err != nil || n != f.Size || answer.StatusCode != http.StatusOK {
			t.Errorf("%s of the old index: %s, %d bytes, %v", f.Name, answer.Status, n, err)
		}
		answer.Body.Close()
	}
	for name, there := range map[string]bool{hello: true, doc: false} { // replaced, and removed
		if _, err := os.Stat(filepath.Join(dir, "pool/stable", filepath.Base(name))); (err == nil) != there {
			t.Errorf("%s: %v", filepath.Base(name), err)
		}
	}
}

// HTTP compares times in whole seconds, and indexes can follow each other faster.
func TestAClientIsToldOfEachIndexHoweverSoonItFollows(t *testing.T) {
	t.Parallel()
	for format, c := range map[policy.IndexFormat]struct {
		file     string
		packages []string
	}{
		policy.IndexApt:    {"/dists/stable/InRelease", []string{deb(t, "hello", "1", "all"), deb(t, "world", "1", "all")}},
		policy.IndexPacman: {"/stable.db", []string{pacmanPackage(t, "plain"), pacmanPackage(t, "other-name")}},
	} {
		s, dir := newSigner(t), t.TempDir()
		server := serve(t, dir)
		var seen string
		for _, added := range c.packages {
			change(t, dir, format, s, []string{added})
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+c.file, nil)
			testkit.Check(t, err)
			request.Header.Set("If-Modified-Since", seen)
			answer, err := server.Client().Do(request)
			testkit.Check(t, err)
			answer.Body.Close()
			if answer.StatusCode != http.StatusOK {
				t.Errorf("%s: the index after that of %s: %s", format, seen, answer.Status)
			}
			seen = answer.Header.Get("Last-Modified")
		}
	}
}

// tampered changes files and runs a client; afterwards they are as before, their times too.
func tampered(t *testing.T, pattern string, change func([]byte) []byte, client func()) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no files %s: %v", pattern, err)
	}
	for _, file := range files {
		data := read(t, file)
		info, err := os.Stat(file)
		testkit.Check(t, err)
		// A client asks only for what is newer than its copy.
		set := func(data []byte, modified time.Time) {
			write(t, file, string(data))
			testkit.Check(t, os.Chtimes(file, modified, modified))
		}
		set(change(bytes.Clone(data)), time.Now().Add(time.Minute))
		defer set(data, info.ModTime())
	}
	client()
}

func flipped(data []byte) []byte {
	if len(data) > 0 { // the list of an architecture without packages is empty
		data[len(data)/2] ^= 1
	}
	return data
}

func halved(data []byte) []byte { return data[:len(data)/2] }

func TestAptRefusesWhatTheKeyDidNotSign(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	hello := deb(t, "hello", "1", "amd64")
	change(t, dir, policy.IndexApt, s, []string{hello})
	url := serve(t, dir).URL
	refuses := func(client *apt, what string, args ...string) func() {
		return func() {
			t.Helper()
			if out, err := client.run(t, args...); err == nil {
				t.Errorf("apt-get %s accepts %s:\n%s", strings.Join(args, " "), what, out)
			}
		}
	}
	suite := filepath.Join(dir, "dists/stable")
	tampered(t, suite+"/InRelease", flipped, refuses(newApt(t, s, url), "a changed index", "update"))
	tampered(t, suite+"/main/binary-amd64/by-hash/SHA256/*", flipped, refuses(newApt(t, s, url), "a changed list", "update"))
	tampered(t, suite+"/main/binary-amd64/by-hash/SHA256/*", halved, refuses(newApt(t, s, url), "a truncated list", "update"))
	stranger := newApt(t, s, url)
	other, err := openpgp.Certify(openpgp.NewCertificate{UserID: "other <other@example.org>", Created: s.certificate.KeyCreated(), Lifetime: 24 * time.Hour}, evidencetest.Ed25519("other"))
	testkit.Check(t, err)
	write(t, filepath.Join(stranger.dir, "key.asc"), string(other.Armor()))
	refuses(stranger, "an unknown key", "update")()

	client := newApt(t, s, url)
	client.offers(t)
	tampered(t, filepath.Join(dir, "pool/stable/*.deb"), flipped, refuses(client, "a changed package", "download", "hello"))
	if out, err := client.run(t, "download", "hello"); err != nil {
		t.Fatalf("apt refuses the unchanged package too: %v:\n%s", err, out)
	}

	// An older index, signed as it is, does not take back what the client has seen.
	old, err := os.ReadFile(suite + "/InRelease")
	testkit.Check(t, err)
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "2", "amd64")})
	if got := client.offers(t); !slices.Equal(got, []string{"hello 2"}) {
		t.Fatalf("after an update apt offers %q", got)
	}
	tampered(t, suite+"/InRelease", func([]byte) []byte { return old }, func() {
		if got := client.offers(t); !slices.Equal(got, []string{"hello 2"}) {
			t.Errorf("after an old index apt offers %q", got)
		}
	})

	// The index of another suite under the same key: apt asks a person.
	testing, err := repodir.Open(dir, policy.IndexApt, "testing")
	testkit.Check(t, err)
	index, err := testing.Write(testing.NextDate(time.Now()), 0)
	testkit.Check(t, err)
	s.sign(t, index)
	testkit.Check(t, errors.Join(testing.Publish(), testing.Close()))
	foreign, err := os.ReadFile(filepath.Join(dir, "dists/testing/InRelease"))
	testkit.Check(t, err)
	tampered(t, suite+"/InRelease", func([]byte) []byte { return foreign }, refuses(client, "the index of another suite", "update"))
	client.offers(t)
}

func TestTheSamePackagesGiveTheSameIndex(t *testing.T) {
	t.Parallel()
	date := time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC)
	for format, files := range map[policy.IndexFormat][]string{
		policy.IndexApt:    {deb(t, "hello", "2.10-3", "amd64"), deb(t, "hello-doc", "2.10-3", "all")},
		policy.IndexPacman: {pacmanPackage(t, "plain"), pacmanPackage(t, "other-name")},
	} {
		var indexes [][]byte
		for range 2 {
			slices.Reverse(files)
			r, err := repodir.Open(t.TempDir(), format, "stable")
			testkit.Check(t, err)
			for _, file := range files {
				testkit.Check(t, r.Add(file))
			}
			index, err := r.Write(date, time.Hour)
			testkit.Check(t, err)
			data, err := os.ReadFile(index)
			testkit.Check(t, errors.Join(err, r.Close()))
			indexes = append(indexes, data)
		}
		if !bytes.Equal(indexes[0], indexes[1]) {
			t.Errorf("%s: the order of the packages changes the index:\n%s\n%s", format, indexes[0], indexes[1])
		}
	}
}

// pacmanPackage returns a package that makepkg built, under its own name.
func pacmanPackage(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("../../../attest/packaging/testdata/" + name + ".pkg.tar.zst")
	testkit.Check(t, err)
	file := filepath.Join(t.TempDir(), map[string]string{"plain": "sesame-1:2.3-1-x86_64", "other-name": "sesame-doc-1:2.3-1-any"}[name]+".pkg.tar.zst")
	write(t, file, string(data))
	return file
}

func TestPacmanInstallsWhatIsListed(t *testing.T) {
	t.Parallel()
	s, dir, home := newSigner(t), t.TempDir(), t.TempDir()
	change(t, dir, policy.IndexPacman, s, []string{pacmanPackage(t, "plain"), pacmanPackage(t, "other-name")})
	for _, sub := range []string{"root", "db/sync", "cache", "gpg", "hooks"} {
		testkit.Check(t, os.MkdirAll(filepath.Join(home, sub), 0o700))
	}
	write(t, filepath.Join(home, "key.asc"), string(s.certificate.Armor()))
	write(t, filepath.Join(home, "gpg/gpg.conf"), "disable-dirmngr\n") // or pacman asks key servers for unknown keys
	write(t, filepath.Join(home, "pacman.conf"), fmt.Sprintf(
		"[options]\nRootDir = %[1]s/root\nDBPath = %[1]s/db\nCacheDir = %[1]s/cache\nGPGDir = %[1]s/gpg\nHookDir = %[1]s/hooks\nLogFile = %[1]s/log\nArchitecture = x86_64\nSigLevel = PackageOptional DatabaseRequired\n[stable]\nServer = %s\n", home, serve(t, dir).URL))
	// pacman insists on root, even for directories that the user owns.
	client := func(program string, args ...string) (string, error) {
		return run(t, home, "fakeroot", append([]string{program, "--config", "pacman.conf"}, args...)...)
	}
	// Without a master key in pubring.gpg, pacman-key would take seconds to generate an RSA key.
	write(t, filepath.Join(home, "gpg/pubring.gpg"), "")
	if out, err := run(t, home, "fakeroot", "gpg", "--homedir", "gpg", "--batch", "--passphrase=", "--quick-generate-key", "master@example.org", "ed25519"); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	for _, c := range [][]string{
		{"pacman-key", "--init"},
		{"pacman-key", "--add", "key.asc"},
		{"pacman-key", "--lsign-key", s.certificate.Fingerprint()},
		{"pacman", "-Sy"},
		{"pacman", "-S", "--noconfirm", "-dd", "--noscriptlet", "sesame", "sesame-doc"},
	} {
		if out, err := client(c[0], c[1:]...); err != nil {
			t.Fatalf("%s: %v:\n%s", strings.Join(c, " "), err, out)
		}
	}
	change(t, dir, policy.IndexPacman, s, nil, "sesame-doc-1:2.3-1-any.pkg.tar.zst")
	out, err := client("pacman", "-Sy")
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	out, err = client("pacman", "-Sl", "stable")
	if err != nil || out != "stable sesame 1:2.3-1 [installed]\n" {
		t.Errorf("%v, pacman lists:\n%s", err, out)
	}
	other := t.TempDir()
	change(t, other, policy.IndexPacman, s, []string{pacmanPackage(t, "other-name")})
	stranger, err := openpgp.SignBytes(evidencetest.Certify(t, "stranger"), evidencetest.Ed25519("openpgp stranger"),
		read(t, filepath.Join(dir, "stable.db")), openpgp.Options{Created: evidencetest.Opened.Time()})
	testkit.Check(t, err)
	reinstall := func() (string, error) {
		testkit.Check(t, os.RemoveAll(filepath.Join(home, "cache")))
		return client("pacman", "-Syy", "--noconfirm", "-dd", "--noscriptlet", "sesame")
	}
	with := func(data []byte) func([]byte) []byte { return func([]byte) []byte { return data } }
	for _, c := range []struct {
		name, files string
		change      func([]byte) []byte
	}{
		{"changed database", "stable.db", flipped},
		{"truncated database", "stable.db", halved},
		{"another database", "stable.db", with(read(t, filepath.Join(other, "stable.db")))},
		{"changed package", "sesame-1*.zst", flipped},
		{"swapped package", "sesame-1*.zst", with(read(t, pacmanPackage(t, "other-name")))},
		{"wrong key", "stable.db.sig", with(stranger)},
	} {
		tampered(t, filepath.Join(dir, c.files), c.change, func() {
			if out, err := reinstall(); err == nil {
				t.Errorf("%s: pacman accepts it:\n%s", c.name, out)
			}
		})
		if out, err := reinstall(); err != nil {
			t.Fatalf("%s: pacman refuses the original too: %v:\n%s", c.name, err, out)
		}
	}
	change(t, dir, policy.IndexPacman, s, nil, "sesame-1:2.3-1-x86_64.pkg.tar.zst")
	out, err = client("pacman", "-Syyl")
	if err != nil || strings.Contains(out, "sesame") {
		t.Errorf("an empty repository: %v, pacman lists:\n%s", err, out)
	}
}

func TestADatabaseNeverHasTheBytesOfAnEarlierOne(t *testing.T) {
	t.Parallel()
	s, dir, file := newSigner(t), t.TempDir(), pacmanPackage(t, "plain")
	seen := map[string]bool{}
	for range 2 {
		seen[string(read(t, change(t, dir, policy.IndexPacman, s, []string{file})))] = true
		seen[string(read(t, change(t, dir, policy.IndexPacman, s, nil, file)))] = true
	}
	if len(seen) != 4 {
		t.Errorf("%d different databases, want 4", len(seen))
	}
}

func TestAVersionCanBeRemovedWhileAnotherReplacesIt(t *testing.T) {
	t.Parallel()
	s, dir, old := newSigner(t), t.TempDir(), deb(t, "hello", "1", "all")
	change(t, dir, policy.IndexApt, s, []string{old})
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "2", "all")}, old)
	if left, err := filepath.Glob(filepath.Join(dir, "pool/stable/*")); err != nil || len(left) != 1 || filepath.Base(left[0]) != "hello_2_all.deb" {
		t.Errorf("the pool has %q, %v; want version 2 alone", left, err)
	}
}

func TestNothingNewChangesNothing(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	hello := deb(t, "hello", "2.10-3", "amd64")
	if change(t, dir, policy.IndexApt, s, []string{hello}) == "" {
		t.Fatal("no index for a new package")
	}
	if index := change(t, dir, policy.IndexApt, s, []string{hello}); index != "" {
		t.Errorf("the same package gave a new index: %s", index)
	}
	// A signature that comes later belongs beside the package.
	write(t, hello+".sig", "a signature")
	change(t, dir, policy.IndexApt, s, []string{hello})
	if _, err := os.Stat(filepath.Join(dir, "pool/stable", filepath.Base(hello)+".sig")); err != nil {
		t.Error(err)
	}
}

func TestAnIndexIsRenewedWhenHalfOfItsTimeIsOver(t *testing.T) {
	t.Parallel()
	dir, date := t.TempDir(), time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		after time.Duration
		new   bool
	}{{0, true}, {11 * time.Hour, false}, {13 * time.Hour, true}} {
		r, err := repodir.Open(dir, policy.IndexApt, "stable")
		testkit.Check(t, err)
		index, err := r.Write(date.Add(c.after), 24*time.Hour)
		if err := errors.Join(err, r.Publish(), r.Close()); err != nil || (index != "") != c.new {
			t.Errorf("after %v: index %q, %v", c.after, index, err)
		}
	}
}

func TestWhatIsNotPublishedLeavesNoTrace(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "1", "all")})
	list := func() (all []string) {
		err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
			all = append(all, path)
			return err
		})
		testkit.Check(t, err)
		return all
	}
	before := list()
	r, err := repodir.Open(dir, policy.IndexApt, "stable")
	testkit.Check(t, err)
	if _, err := repodir.Open(dir, policy.IndexApt, "stable"); !errors.Is(err, repodir.ErrInUse) {
		t.Errorf("opened twice: %v", err)
	}
	testkit.Check(t, r.Add(deb(t, "world", "1", "all")))
	_, err = r.Write(time.Now(), 0)
	testkit.Check(t, errors.Join(err, r.Close()))
	if after := list(); !slices.Equal(before, after) {
		t.Errorf("before %q, after %q", before, after)
	}
}

func TestWhatIsRefusedIsNamed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r, err := repodir.Open(dir, policy.IndexApt, "stable")
	testkit.Check(t, err)
	defer r.Close()
	one, other := deb(t, "hello", "1", "all"), deb(t, "hello", "2", "all")
	testkit.Check(t, r.Add(one))
	changed := filepath.Join(t.TempDir(), filepath.Base(one))
	data, err := os.ReadFile(deb(t, "hello", "1:1", "all"))
	testkit.Check(t, err)
	write(t, changed, string(data))
	text := filepath.Join(t.TempDir(), "text.deb")
	write(t, text, "no package")
	for want, err := range map[string]error{
		"only one version of hello can be listed":           r.Add(other),
		"is in the repository with other content":           r.Add(changed),
		"reading the metadata of the deb package":           r.Add(text),
		"removing absent.deb: the repository does not list": r.Remove("absent.deb"),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	write(t, filepath.Join(dir, "dists/testing/Release"), "of another tool")
	if _, err := repodir.Open(dir, policy.IndexApt, "testing"); err == nil || !strings.Contains(err.Error(), "was not created by this program") {
		t.Errorf("another tool's suite: %v", err)
	}
}
