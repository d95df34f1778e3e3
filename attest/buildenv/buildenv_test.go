package buildenv_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// archive is a package archive in memory, with a list that names some of its packages.
type archive struct {
	key   ed25519.PrivateKey
	cert  *openpgp.Certificate
	files map[attest.Digest][]byte
	rules policy.Archive
	list  buildenv.List
}

const listName = "main/binary-amd64/Packages.gz"

func fileOf(data []byte) buildenv.File {
	return buildenv.File{SHA256: attest.SHA256(data), Size: int64(len(data))}
}

func (a *archive) add(data []byte) buildenv.File {
	f := fileOf(data)
	a.files[f.SHA256] = data
	return f
}

func (a *archive) open(f buildenv.File) (io.ReadCloser, error) {
	data, ok := a.files[f.SHA256]
	if !ok {
		return nil, fmt.Errorf("file %v is gone", f.SHA256)
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

func (a *archive) vouch() error { return a.list.Vouch([]policy.Archive{a.rules}, a.open) }

func newArchive(t *testing.T) *archive {
	t.Helper()
	a := &archive{key: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize)), files: map[attest.Digest][]byte{}}
	var err error
	a.cert, err = openpgp.Certify(openpgp.NewCertificate{UserID: "Archive <archive@example.org>", Created: time.Unix(1_700_000_000, 0)}, a.key)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// newApt returns an archive for apt with two packages.
func newApt(t *testing.T) *archive {
	t.Helper()
	return newAptOf(t, "gcc", "make")
}

// newAptOf returns an archive for apt with the named packages.
func newAptOf(t *testing.T, names ...string) *archive {
	t.Helper()
	a := newArchive(t)
	a.rules = policy.Archive{Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main"}, Keys: []string{a.cert.PrimaryFingerprint()}}
	var packages strings.Builder
	for _, name := range names {
		p := buildenv.Package{Name: name, Version: "1:2.0-1", Architecture: "amd64", Path: "pool/main/" + name + "_2.0-1_amd64.deb", File: fileOf([]byte(name))}
		fmt.Fprintf(&packages, "Package: %s\nVersion: %s\nArchitecture: %s\nFilename: %s\nSize: %d\nSHA256: %v\n\n", p.Name, p.Version, p.Architecture, p.Path, p.Size, p.SHA256)
		a.list.Packages = append(a.list.Packages, p)
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := io.WriteString(w, packages.String())
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	list := a.add(packed.Bytes())
	plain := fileOf([]byte(packages.String()))
	a.list.Architecture, a.list.Format, a.list.Keyring = "amd64", policy.IndexApt, a.cert.Binary()
	a.list.Indexes = []buildenv.Index{{
		Archive: "trixie", Lists: []buildenv.PackageList{{Name: listName, File: list}},
		Release: a.sign(t, fmt.Sprintf("Suite: stable\nCodename: trixie\nDate: Tue, 22 Dec 2026 10:00:00 UTC\nArchitectures: amd64\nComponents: main\nSHA256:\n %v %d %s\n %v %d %s\n",
			plain.SHA256, plain.Size, strings.TrimSuffix(listName, ".gz"), list.SHA256, list.Size, listName)),
	}}
	return a
}

// sign adds the InRelease file with a text.
func (a *archive) sign(t *testing.T, text string) buildenv.File {
	t.Helper()
	signature, err := openpgp.SignText(a.cert, a.key, []byte(text), openpgp.Options{Created: time.Unix(1_750_000_000, 0)})
	if err != nil {
		t.Fatal(err)
	}
	message, err := openpgp.EncodeCleartext([]byte(text), signature)
	if err != nil {
		t.Fatal(err)
	}
	return a.add(message)
}

// newPacman returns an archive for pacman with one signed package.
func newPacman(t *testing.T) *archive {
	t.Helper()
	a := newArchive(t)
	a.rules = policy.Archive{Name: "core", Format: policy.IndexPacman, Release: "core", Keys: []string{a.cert.PrimaryFingerprint()}}
	data := pacmanPackage(t, "pkgname = bash\npkgver = 5.3-1\narch = x86_64\n")
	signature, err := openpgp.SignBytes(a.cert, a.key, data, openpgp.Options{Created: time.Unix(1_750_000_000, 0)})
	if err != nil {
		t.Fatal(err)
	}
	a.list = buildenv.List{
		Architecture: "x86_64", Format: policy.IndexPacman, Keyring: a.cert.Binary(), Indexes: []buildenv.Index{{Archive: "core"}},
		Packages: []buildenv.Package{{
			Name: "bash", Version: "5.3-1", Architecture: "x86_64", Path: "bash-5.3-1-x86_64.pkg.tar.zst", File: a.add(data), Signature: signature,
		}},
	}
	return a
}

func pacmanPackage(t *testing.T, info string) []byte {
	t.Helper()
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	archive := tar.NewWriter(z)
	err := archive.WriteHeader(&tar.Header{Name: ".PKGINFO", Mode: 0o644, Size: int64(len(info))})
	if err == nil {
		_, err = io.WriteString(archive, info)
	}
	if err := errors.Join(err, archive.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	return packed.Bytes()
}

func TestArchivesVouchForWhatTheySigned(t *testing.T) {
	t.Parallel()
	for name, a := range map[string]*archive{"apt": newApt(t), "pacman": newPacman(t)} {
		if err := a.vouch(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		data, err := a.list.Encode()
		if err != nil {
			t.Fatal(err)
		}
		again, err := buildenv.Parse(data)
		if diff := cmp.Diff(a.list, again); err != nil || diff != "" {
			t.Errorf("%s: %v, read again (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestNobodyVouchesForAnythingElse(t *testing.T) {
	t.Parallel()
	other := bytes.Repeat([]byte{1}, 32)
	for name, test := range map[string]struct {
		make   func(*testing.T) *archive
		change func(*testing.T, *archive)
		want   string
	}{
		"another compiler": {newApt, func(_ *testing.T, a *archive) { a.list.Packages[0].SHA256 = attest.Digest(other) }, "package gcc 1:2.0-1 amd64"},
		"another version":  {newApt, func(_ *testing.T, a *archive) { a.list.Packages[1].Version = "1:1.9-1" }, "package make 1:1.9-1 amd64"},
		"another file":     {newApt, func(_ *testing.T, a *archive) { a.list.Packages[0].Path = "pool/x.deb" }, "package gcc"},
		"unknown archive":  {newApt, func(_ *testing.T, a *archive) { a.rules.Name = "sid" }, `archive "trixie"`},
		"unknown key":      {newApt, func(_ *testing.T, a *archive) { a.rules.Keys = []string{strings.Repeat("A", 40)} }, "archive trixie"},
		"other release":    {newApt, func(_ *testing.T, a *archive) { a.rules.Release = "bookworm" }, "belongs to release trixie"},
		"other component":  {newApt, func(_ *testing.T, a *archive) { a.rules.Components = []string{"contrib"} }, "not in a component"},
		"list not in Release": {newApt, func(t *testing.T, a *archive) {
			t.Helper()
			a.list.Indexes[0].Release = a.sign(t, "Codename: trixie\nDate: Tue, 22 Dec 2026 10:00:00 UTC\nSHA256:\n")
		}, "differs from the one that its InRelease names"},
		"changed index": {newApt, func(_ *testing.T, a *archive) {
			d := a.list.Indexes[0].Release.SHA256
			a.files[d] = bytes.Replace(a.files[d], []byte("stable"), []byte("stably"), 1)
		}, "InRelease"},
		"changed package":                 {newPacman, func(_ *testing.T, a *archive) { a.files[a.list.Packages[0].SHA256] = []byte("evil") }, "package bash 5.3-1 x86_64"},
		"old package under a new name":    {newPacman, func(_ *testing.T, a *archive) { a.list.Packages[0].Name = "dash" }, "its file is bash 5.3-1 x86_64"},
		"old package under a new version": {newPacman, func(_ *testing.T, a *archive) { a.list.Packages[0].Version = "5.3-2" }, "its file is bash 5.3-1 x86_64"},
		"package for other machines":      {newPacman, func(_ *testing.T, a *archive) { a.list.Packages[0].Architecture = "any" }, "its file is bash 5.3-1 x86_64"},
		"pacman's key":                    {newPacman, func(_ *testing.T, a *archive) { a.rules.Keys = []string{strings.Repeat("A", 40)} }, "archive core"},
	} {
		a := test.make(t)
		test.change(t, a)
		if err := a.vouch(); !errors.Is(err, buildenv.ErrUnvouched) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want …%s…", name, err, test.want)
		}
	}
}

func TestOtherReleasesAndEarlierKeysVouchOnlyInSnapshots(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*policy.Archive){
		"other release": func(r *policy.Archive) { r.Release, r.BuiltIn = "bookworm", []string{"trixie"} },
		"earlier key":   func(r *policy.Archive) { r.Keys, r.SnapshotKeys = []string{strings.Repeat("A", 40)}, r.Keys },
	} {
		a := newApt(t)
		change(&a.rules)
		if err := a.vouch(); !errors.Is(err, buildenv.ErrUnvouched) {
			t.Errorf("%s on the mirrors: got %v", name, err)
		}
		a.list.Indexes[0].Snapshot = "20260131T120000Z"
		if err := a.vouch(); err != nil {
			t.Errorf("%s in a snapshot: %v", name, err)
		}
		a.rules.BuiltIn, a.rules.SnapshotKeys = nil, nil
		if err := a.vouch(); !errors.Is(err, buildenv.ErrUnvouched) {
			t.Errorf("%s in a snapshot, and not in the policy: got %v", name, err)
		}
	}
}

func TestAnIrregularEntryVouchesForNothingAndStopsNothing(t *testing.T) {
	t.Parallel()
	a := newAptOf(t, "gcc_12", "make")
	if err := a.vouch(); !errors.Is(err, buildenv.ErrUnvouched) || !strings.Contains(err.Error(), "no list names package gcc_12") {
		t.Errorf("got %v", err)
	}
	a.list.Packages = a.list.Packages[1:]
	if err := a.vouch(); err != nil {
		t.Error(err)
	}
}

func TestAChangedListOfPackagesIsNotBelieved(t *testing.T) {
	t.Parallel()
	a := newApt(t)
	d := a.list.Indexes[0].Lists[0].SHA256
	a.files[d] = append([]byte{}, a.files[d]...)
	a.files[d][len(a.files[d])/2] ^= 1
	if err := a.vouch(); err == nil {
		t.Error("a changed list of packages vouches for them")
	}
}

func TestMalformedListsAreRefused(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*buildenv.List){
		"no package":       func(l *buildenv.List) { l.Packages = nil },
		"package twice":    func(l *buildenv.List) { l.Packages[1] = l.Packages[0] },
		"not sorted":       func(l *buildenv.List) { l.Packages[0], l.Packages[1] = l.Packages[1], l.Packages[0] },
		"path to the host": func(l *buildenv.List) { l.Packages[0].Path = "../../etc/passwd" },
		"index missing":    func(l *buildenv.List) { l.Packages[0].Index = 1 },
		"no size":          func(l *buildenv.List) { l.Packages[0].Size = 0 },
		"too much":         func(l *buildenv.List) { l.Packages[0].Size = buildenv.MaxBytes },
		"huge InRelease":   func(l *buildenv.List) { l.Indexes[0].Release.Size = 1 << 30 },
		"bad snapshot":     func(l *buildenv.List) { l.Indexes[0].Snapshot = "../2026" },
		"other format":     func(l *buildenv.List) { l.Format = "rpm" },
		"signature":        func(l *buildenv.List) { l.Packages[0].Signature = []byte{1} },
		"name with slash":  func(l *buildenv.List) { l.Packages[0].Name = "a/b" },
	} {
		l := newApt(t).list
		change(&l)
		if _, err := l.Encode(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzParseEncodeIsIdentityOrRefused(f *testing.F) {
	f.Add([]byte(`{"architecture":"amd64"}`))
	f.Add([]byte(`{"architecture":"x86_64","format":"pacman","indexes":[{"archive":"core"}],"keyring":"","packages":[{"architecture":"x86_64","index":0,"name":"bash","path":"bash.zst","sha256":"` + strings.Repeat("ab", 32) + `","signature":"AA==","size":1,"version":"1"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		l, err := buildenv.Parse(data)
		if err != nil {
			return
		}
		if again, err := l.Encode(); err != nil || !bytes.Equal(again, data) {
			t.Errorf("%v\n%s\nbecame\n%s", err, data, again)
		}
	})
}
