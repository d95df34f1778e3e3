// Package apttest makes small signed package archives for tests, and serves them.
//
//	a := apttest.New(t, "trixie")
//	a.Stock(t)
//	a.Add(t, apttest.Package{Name: "hello", Version: "2.10-5", Fields: "Depends: libc6\n"})
//	a.AddSource(t, apttest.Source{Name: "hello", Version: "2.10-5"})
//	a.Publish(t, time.Now())
//
// apt accepts such an archive; configure it with [Archive.SourcesList].
package apttest

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Architecture is the architecture of the archives, and the default for their packages.
const Architecture = "amd64"

// Archive is an archive for apt with the component main.
type Archive struct {
	// Policy is the archive's entry in a policy. Make any changes before it is used.
	Policy policy.Archive
	// Keyring is a file with the archive's certificate.
	Keyring string
	// Dir is the directory that is served.
	Dir string
	// ValidUntil and ByHash are written into the next indexes.
	ValidUntil time.Time
	ByHash     bool
	// Suite is the field Suite of the next indexes, by default the release. Fields holds
	// further lines for those indexes.
	Suite, Fields string
	// Ending is the file extension of packed lists, and Pack packs them. The default is gzip.
	Ending string
	Pack   func(tb testing.TB, list []byte) []byte

	key         ed25519.PrivateKey
	certificate *openpgp.Certificate
	lists       map[string]string // by name
}

// New makes an archive without packages and serves it until the test ends.
func New(tb testing.TB, release string) *Archive {
	tb.Helper()
	a := &Archive{Dir: tb.TempDir(), ByHash: true, Ending: ".gz", Pack: gzipped, lists: map[string]string{packages: "", installer: "", sources: ""}}
	seed := attest.SHA256([]byte(release))
	a.key = ed25519.NewKeyFromSeed(seed[:])
	var err error
	a.certificate, err = openpgp.Certify(openpgp.NewCertificate{UserID: release + " <archive@example.org>", Created: time.Unix(1_700_000_000, 0)}, a.key)
	testkit.Check(tb, err)
	a.Keyring = filepath.Join(tb.TempDir(), release+".gpg")
	a.write(tb, a.Keyring, a.certificate.Binary())
	server := httptest.NewServer(a)
	tb.Cleanup(server.Close)
	a.Policy = policy.Archive{
		Name: release, Format: policy.IndexApt, Release: release, Components: []string{"main"},
		Keys: []string{a.certificate.PrimaryFingerprint()}, URLs: []string{server.URL},
	}
	return a
}

// The lists of an archive.
const (
	packages  = "main/binary-" + Architecture + "/Packages"
	installer = "main/debian-installer/binary-" + Architecture + "/Packages"
	sources   = "main/source/Sources"
)

// ServeHTTP implements [http.Handler]. Like a snapshot service, it redirects a request
// below /snapshots to the newest snapshot that is not later than the requested time.
func (a *Archive) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	asked, file, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/snapshots/"), "/")
	if !strings.HasPrefix(r.URL.Path, "/snapshots/") {
		http.FileServer(http.Dir(a.Dir)).ServeHTTP(w, r)
		return
	}
	taken, err := os.ReadDir(filepath.Join(a.Dir, "snapshots"))
	newest := ""
	for _, s := range taken { // sorted by name
		if s.Name() <= asked {
			newest = s.Name()
		}
	}
	switch {
	case err != nil || newest == "":
		http.NotFound(w, r)
	case newest != asked:
		http.Redirect(w, r, "/snapshots/"+newest+"/"+file, http.StatusFound)
	default:
		http.FileServer(http.Dir(a.Dir)).ServeHTTP(w, r)
	}
}

// SourcesList returns the lines for apt's sources.list.
func (a *Archive) SourcesList() string {
	place := fmt.Sprintf(" [signed-by=%s] %s %s main\n", a.Keyring, a.Policy.URLs[0], a.Policy.Release)
	return "deb" + place + "deb-src" + place
}

// Publish writes and signs the indexes, with all packages that were added so far.
func (a *Archive) Publish(tb testing.TB, date time.Time) {
	tb.Helper()
	date = date.Truncate(time.Second)
	const form = "Mon, 02 Jan 2006 15:04:05 UTC"
	dir := filepath.Join(a.Dir, "dists", a.Policy.Release)
	var release strings.Builder
	fmt.Fprintf(&release, "Suite: %s\nCodename: %s\nDate: %s\n%s", cmp.Or(a.Suite, a.Policy.Release), a.Policy.Release, date.UTC().Format(form), a.Fields)
	if !a.ValidUntil.IsZero() {
		fmt.Fprintf(&release, "Valid-Until: %s\n", a.ValidUntil.UTC().Format(form))
	}
	if a.ByHash {
		release.WriteString("Acquire-By-Hash: yes\n")
	}
	fmt.Fprintf(&release, "Architectures: %s\nComponents: main\nSHA256:\n", Architecture)
	for name, text := range a.lists {
		for name, data := range map[string][]byte{name: []byte(text), name + a.Ending: a.Pack(tb, []byte(text))} {
			digest := attest.SHA256(data)
			fmt.Fprintf(&release, " %v %d %s\n", digest, len(data), name)
			a.write(tb, filepath.Join(dir, name), data)
			if a.ByHash {
				a.write(tb, filepath.Join(dir, path.Dir(name), "by-hash/SHA256", digest.String()), data)
			}
		}
	}
	text := []byte(release.String())
	signature, err := openpgp.SignText(a.certificate, a.key, text, openpgp.Options{Created: date})
	testkit.Check(tb, err)
	message, err := openpgp.EncodeCleartext(text, signature)
	testkit.Check(tb, err)
	a.write(tb, filepath.Join(dir, "InRelease"), message)
}

// compressor is shared, because a new gzip.Writer would allocate a megabyte for each tiny
// file.
var compressor = struct {
	sync.Mutex
	*gzip.Writer
}{Writer: gzip.NewWriter(nil)}

func gzipped(tb testing.TB, data []byte) []byte {
	tb.Helper()
	var packed bytes.Buffer
	compressor.Lock()
	defer compressor.Unlock()
	z := compressor.Writer
	z.Reset(&packed)
	_, err := z.Write(data)
	testkit.Check(tb, err)
	testkit.Check(tb, z.Close())
	return packed.Bytes()
}

// Snapshot saves the published indexes as the snapshot for the time at, and sets
// Policy.Snapshots.
func (a *Archive) Snapshot(tb testing.TB, at time.Time) {
	tb.Helper()
	dir := filepath.Join(a.Dir, "snapshots", at.UTC().Format("20060102T150405Z"))
	testkit.Check(tb, os.MkdirAll(dir, 0o755))
	testkit.Check(tb, os.CopyFS(filepath.Join(dir, "dists"), os.DirFS(filepath.Join(a.Dir, "dists"))))
	testkit.Check(tb, os.Symlink("../../pool", filepath.Join(dir, "pool")))
	a.Policy.Snapshots = a.Policy.URLs[0] + "/snapshots"
}

// Record serves buildinfo under the path file, such as
// h/hello/hello_2.10-3_amd64.buildinfo, and sets Policy.Buildinfo.
func (a *Archive) Record(tb testing.TB, file string, buildinfo []byte) {
	tb.Helper()
	a.write(tb, filepath.Join(a.Dir, "buildinfo-pool", file), buildinfo)
	a.Policy.Buildinfo = a.Policy.URLs[0] + "/buildinfo-pool"
}

// Clear takes all packages and sources out of the next indexes.
func (a *Archive) Clear() {
	for name := range a.lists {
		a.lists[name] = ""
	}
}

func (a *Archive) write(tb testing.TB, file string, data []byte) {
	tb.Helper()
	testkit.Check(tb, os.MkdirAll(filepath.Dir(file), 0o755))
	testkit.Check(tb, os.WriteFile(file, data, 0o644))
}

// Stocked returns a new archive with the packages of [Archive.Stock].
func Stocked(t *testing.T, release string) *Archive {
	t.Helper()
	a := New(t, release)
	a.Stock(t)
	return a
}

// Config returns a configuration with the archives, of which there must be at least one.
// Its keyring has only the certificate of the first archive.
func Config(cache string, archives ...*Archive) archive.Config {
	c := archive.Config{Architecture: Architecture, Cache: cache, Keyring: archives[0].Keyring}
	for _, a := range archives {
		c.Archives = append(c.Archives, a.Policy)
	}
	return c
}
