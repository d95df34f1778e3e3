package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestPublishSwapsInWhatWasSigned(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	hello, world := filepath.Join(t.TempDir(), "hello_1_all.deb"), filepath.Join(t.TempDir(), "world_1_all.deb")
	write(t, hello, debOf(t, "Package: hello\nVersion: 1\nArchitecture: all\n"), nil)
	write(t, world, debOf(t, "Package: world\nVersion: 1\nArchitecture: all\n"), nil)
	listed := func() string { return string(read(t, filepath.Join(p.dir, "dists/stable/main/binary-all/Packages"))) }

	if out := p.run(t, failure.OK, "publish", p.dir, hello); !strings.Contains(out, "ok: "+p.dir+"\n") {
		t.Errorf("it does not say where:\n%s", out)
	}
	suite := filepath.Join(p.dir, "dists/stable")
	p.run(t, failure.OK, "verify", filepath.Join(suite, "InRelease"), filepath.Join(suite, "InRelease.evidence.json"), "--signature", filepath.Join(suite, "Release.gpg"))
	if out := p.run(t, failure.OK, "publish", p.dir, hello); !strings.Contains(out, "lists these packages already") || p.signing.made() != 1 {
		t.Errorf("again, with nothing new, %d indexes signed:\n%s", p.signing.made(), out)
	}

	before := listed()
	p.signing.refuse(-1, "pool/stable/world_1_all.deb: not decided")
	if out := p.run(t, failure.Refused, "publish", p.dir, world); !strings.Contains(out, "refused: pool/stable/world_1_all.deb: not decided\n") {
		t.Errorf("refused:\n%s", out)
	}
	if _, err := os.Stat(filepath.Join(p.dir, "pool/stable/world_1_all.deb")); err == nil || listed() != before {
		t.Errorf("a refused package is in the repository: %v\n%s", err, listed())
	}
	p.signing.refuse(0)
	p.run(t, failure.OK, "publish", p.dir, world, "--remove", hello)
	if got := listed(); strings.Contains(got, "hello") || !strings.Contains(got, "Package: world\n") {
		t.Errorf("after the change it lists\n%s", got)
	}
}

func TestPublishFailsWhileItListsAWithdrawnPackage(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	hello := p.deb(t, "hello")
	p.run(t, failure.OK, "publish", p.dir, hello)
	p.signing.with(func(s *indexSigner) { s.withdrawn = true })
	if out := p.run(t, failure.Refused, "publish", p.dir); !strings.Contains(out, "it was withdrawn") || !strings.Contains(out, "--remove") {
		t.Errorf("it says:\n%s", out)
	}
	p.run(t, failure.OK, "publish", p.dir, "--remove", hello)
}

func TestAFilesDatabaseThatIsRefusedDoesNotHoldBackTheDatabase(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	p.signing.with(func(s *indexSigner) { s.older = true })
	out := p.run(t, failure.OK, "publish", p.dir, "../../attest/packaging/testdata/plain.pkg.tar.zst")
	if !strings.Contains(out, "warning: the database is signed, but ") || !strings.Contains(out, "give NAME.db") {
		t.Errorf("it does not say why pacman -Fy fails:\n%s", out)
	}
	database := filepath.Join(p.dir, "main.db")
	p.run(t, failure.OK, "verify", database, database+".evidence.json", "--signature", database+".sig")

	p.signing.with(func(s *indexSigner) { s.older = false })
	p.run(t, failure.OK, "publish", p.dir)
	files := filepath.Join(p.dir, "main.files")
	p.run(t, failure.OK, "verify", files, files+".evidence.json", "--signature", files+".sig")
}

func TestPublishSendsNoIndexThatTheSignerCannotRead(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	spelled, odd := filepath.Join(t.TempDir(), "a_1_all.deb"), filepath.Join(t.TempDir(), "b_1_all.deb")
	write(t, spelled, debOf(t, "package: a\nVERSION: 1 \narchitecture: all\nsha256: 00\nEmpty:\nFilename: /etc/passwd\n"), nil)
	write(t, odd, debOf(t, "Package: b\nVersion: 1\nArchitecture: all\nDescription: a\x00b\n"), nil)
	p.run(t, failure.OK, "publish", p.dir, spelled)
	if out := p.run(t, failure.Failed, "publish", p.dir, odd); !strings.Contains(out, "b_1_all.deb: no index can list it") {
		t.Errorf("a NUL in a field:\n%s", out)
	}
	p.run(t, failure.OK, "publish", p.dir)
}

func TestPublishStartsNoRepositoryUnnoticed(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	dir, hello := filepath.Join(p.dir, "apt"), p.deb(t, "hello")
	p.run(t, failure.Usage, "publish", dir)
	p.run(t, failure.Usage, "publish", dir, "--remove", hello)
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory was created")
	}
	for _, isNew := range []bool{true, false} {
		if out := p.run(t, failure.OK, "publish", dir, hello); strings.Contains(out, "note: starting a new repository in "+dir) != isNew {
			t.Errorf("new: %v, but it says:\n%s", isNew, out)
		}
	}
}

func TestPublishTriesTheNextSecondsIfItsDateIsTaken(t *testing.T) {
	t.Parallel()
	const mostTries = 7
	for late, status := range map[int]int{2: failure.OK, mostTries: failure.Refused} {
		p := newPublisher(t, policy.IndexApt)
		p.signing.with(func(s *indexSigner) { s.late = late })
		out := p.run(t, status, "publish", p.dir, p.deb(t, "hello"))
		if want := min(late+1, mostTries); p.signing.made() != want {
			t.Errorf("%d different indexes were requested, want %d:\n%s", p.signing.made(), want, out)
		}
		if strings.Contains(out, "asking") {
			t.Errorf("it asks for a refused index again:\n%s", out)
		}
		if status == failure.OK {
			p.wantSignedSuite(t, filepath.Join(p.dir, "dists/stable"), "hello")
		}
	}
}

func TestExplainAnnouncesNoReleaseIfThereIsNone(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	if out := p.run(t, failure.OK, "explain", p.deb(t, "unknown")); !strings.Contains(out, "of source unknown 1.\nhint: no release") {
		t.Errorf("it says:\n%s", out)
	}
}

func TestTheWordWaitingIsSaidOnce(t *testing.T) {
	t.Parallel()
	var said strings.Builder
	(&app{Console: console.Console{Stderr: &said}}).reportWaiting("waiting for the signer's decision")
	if got := said.String(); got != "waiting: for the signer's decision\n" {
		t.Errorf("it says %q", got)
	}
}

func TestPublishWarnsOfListedFilesThatAreMissing(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	hello := p.deb(t, "hello")
	p.run(t, failure.OK, "publish", p.dir, hello)
	testkit.Check(t, os.Remove(filepath.Join(p.dir, "pool/stable", filepath.Base(hello))))
	if out := p.run(t, failure.OK, "publish", p.dir, p.deb(t, "world")); !strings.Contains(out, "a different size: pool/stable/"+filepath.Base(hello)) {
		t.Errorf("it does not name the missing file:\n%s", out)
	}
	if out := p.run(t, failure.OK, "publish", p.dir, hello); strings.Contains(out, "a different size") {
		t.Errorf("the file is back, but it says:\n%s", out)
	}
}

func TestPublishPrunesOnlyFilesThatNobodyNeeds(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	pool := filepath.Join(p.dir, "pool/stable")
	publish := func(version string) {
		file := filepath.Join(t.TempDir(), "hello.deb")
		write(t, file, debOf(t, "Package: hello\nVersion: "+version+"\nArchitecture: all\n"), nil)
		p.run(t, failure.OK, "publish", p.dir, file)
	}
	wantPool := func(want string) {
		t.Helper()
		var names []string
		for _, e := range testkit.Must(os.ReadDir(pool)) {
			names = append(names, e.Name())
		}
		if got := strings.Join(names, " "); got != want {
			t.Fatalf("the pool has %s, want %s", got, want)
		}
	}
	publish("1")
	// Another suite shares the pool, and lists version 1.
	lists := map[string][]byte{}
	for _, place := range testkit.Must(os.ReadDir(filepath.Join(p.dir, "dists/stable/main"))) {
		dir := "main/" + place.Name()
		testkit.Check(t, os.MkdirAll(filepath.Join(p.dir, "dists/old", dir), 0o755))
		for _, name := range []string{"Packages", "Packages.gz"} {
			lists[filepath.Join(p.dir, "dists/old", dir, name)] = read(t, filepath.Join(p.dir, "dists/stable", dir, name))
		}
	}
	write(t, filepath.Join(p.dir, "dists/old/Release"), read(t, filepath.Join(p.dir, "dists/stable/Release")), nil)
	publish("2")
	publish("3")
	write(t, filepath.Join(pool, "README"), nil, nil)
	const all = "README hello_1_all.deb hello_2_all.deb hello_3_all.deb"
	if out := p.run(t, failure.Failed, "publish", p.dir, "--remove", "hello_2_all.deb"); !strings.Contains(out, "--prune") {
		t.Errorf("removing a replaced file:\n%s", out)
	}
	p.run(t, failure.Failed, "publish", p.dir, "--prune", "0") // the other suite lacks its lists
	wantPool(all)
	for path, data := range lists {
		write(t, path, data, nil)
	}
	p.run(t, failure.OK, "publish", p.dir, "--prune", "7d")
	wantPool(all)

	noted := filepath.Join(p.dir, "dists/.stable.unlisted.json")
	write(t, noted, regexp.MustCompile(`"\d{4}-\d\d-\d\d`).ReplaceAll(read(t, noted), []byte(`"2001-01-01`)), nil)
	p.run(t, failure.OK, "publish", p.dir)
	wantPool(all)
	p.run(t, failure.OK, "publish", p.dir, "--prune", "7d")
	wantPool("README hello_1_all.deb hello_3_all.deb")
}
