//go:build e2e

package cycle_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// tagSubmitter submits Git tags to a real coordinator. No rebuilder runs: the test sends
// the rebuilders' statements itself.
type tagSubmitter struct {
	*harness.Installation

	workspace *harness.Workspace
	packages  *apttest.Archive
	key       *gitsourcetest.Key // must sign the tags of the source "signed"
}

func newTagSubmitter(t *testing.T) *tagSubmitter {
	t.Helper()
	u := &tagSubmitter{packages: apttest.New(t, "trixie"), key: gitsourcetest.NewSSHKey(t)}
	u.packages.Stock(t)
	for _, name := range []string{"git", "gzip", "tar"} {
		u.packages.Add(t, apttest.Package{Name: name, Version: "9"})
	}
	u.packages.Publish(t, time.Now())
	keys, err := gitsource.ReadKeys(u.key.Public)
	testkit.Check(t, err)
	u.Installation = harness.Start(t, harness.Options{Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Backends, s.Kinds, s.Tags = []string{"command", "git"}, []string{"file"}, []policy.TagRule{{Source: "signed", Keys: keys}}
		p.Archives, s.Archives = []policy.Archive{u.packages.Policy}, []string{"trixie"}
		p.Publishers[0].Sources = []string{"*"}
	}})
	u.workspace = (&harness.Repository{Installation: u.Installation, IndexCertificate: u.Certificate}).NewWorkspace(t)
	u.workspace.Write(t, "tmp/.keep", "")
	u.workspace.Environ = append(u.workspace.Environ, "REPROSIGN_KEY=publisher.pem", "TMPDIR="+filepath.Join(u.workspace.Dir, "tmp"))
	return u
}

// submit runs reprosign submit with args. It checks that the command exits with status,
// prints wantOutput and leaves no temporary files. It returns the printed release id, or
// the zero digest if there is none.
func (u *tagSubmitter) submit(t *testing.T, status int, wantOutput string, args ...string) attest.Digest {
	t.Helper()
	command := []string{"reprosign", "submit", "--archive-keyring", u.packages.Keyring, "--cache", "cache"}
	if !slices.Contains(args, "--suite") {
		command = append(command, "--suite", evidencetest.Suite)
	}
	out := u.workspace.Run(t, status, append(command, args...)...)
	if !strings.Contains(out, wantOutput) {
		t.Errorf("%q does not say %q:\n%s", args, wantOutput, out)
	}
	if left, err := os.ReadDir(filepath.Join(u.workspace.Dir, "tmp")); err != nil || len(left) != 1 {
		t.Errorf("%q leaves temporary files: %v, %v", args, left, err)
	}
	release, _ := attest.ParseDigest(regexp.MustCompile(`(?m)^[0-9a-f]{64}$`).FindString(out)) // zero if it was refused
	return release
}

// updateArchive publishes the given version of libc6 in the archive, so that the same
// command would create a different request.
func (u *tagSubmitter) updateArchive(t *testing.T, version string) {
	t.Helper()
	u.packages.Add(t, apttest.Package{Name: "libc6", Version: version})
	u.packages.Publish(t, time.Now())
}

// failBuilds reports a failed build of release for every rebuilder, and waits until the
// release is in conflict.
func (u *tagSubmitter) failBuilds(t *testing.T, release attest.Digest) {
	t.Helper()
	u.AwaitState(t, release, bus.StateBuilding)
	reply, err := u.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Task: true})
	testkit.Check(t, err)
	for i := range u.Rebuilders {
		u.Report(t, release, i, bus.SubmitRequest{Request: reply.Task.Request}, attest.BuildFailed, nil)
	}
	u.AwaitState(t, release, bus.StateConflict)
}

// newTaggedRepository returns a Git repository with the tag v1.0, whose .reprosign.yaml has
// the content file.
func newTaggedRepository(t *testing.T, file string) *gitsourcetest.Repository {
	t.Helper()
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": file})
	r.Tag("v1.0")
	return r
}

func TestE2ESubmitOfATag(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)

	t.Run("refuses what the agents would refuse", func(t *testing.T) {
		server := httptest.NewServer(http.FileServerFS(os.DirFS(u.workspace.Dir)))
		defer server.Close()
		digest := attest.SHA256([]byte("other")).String()
		input := func(name string) string {
			return "inputs: [{url: " + server.URL + "/" + name + ", sha256: '" + digest + "'}]"
		}
		for _, c := range []struct {
			file, says string
			status     int
			flags      []string
		}{
			{"", "the tag was moved", failure.Usage, []string{"--commit", strings.Repeat("a", 40)}},
			{"", "--commit is empty", failure.Usage, []string{"--commit="}},
			{"", "2.0", failure.Usage, []string{"--version", "2.0"}},
			{"", "other", failure.Usage, []string{"--source", "other"}},
			{"", "reprosign suite add other --git", failure.Denied, []string{"--suite", "other"}},
			{"", "builds from Git: --suite " + evidencetest.Suite, failure.Denied, []string{"--suite", "other"}},
			{"", "are for a .dsc", failure.Usage, []string{"--build", "all"}},
			{"packages: [nomake]", "no package is named nomake", failure.Usage, nil},
			{"image: example.org/builder:1", "a tag can be moved", failure.Usage, nil},
			{"image: example.org/builder@sha256:" + digest, "image", failure.Denied, nil},
			{input("trust.json"), "expected " + digest, failure.Usage, nil},
			{input("absent"), "404", failure.Failed, nil},
		} {
			u.submit(t, c.status, c.says, append(c.flags, newTaggedRepository(t, "name: refused\n"+c.file).Dir)...)
		}
		r := newTaggedRepository(t, "name: signed")
		u.submit(t, failure.Denied, "requires a signed tag", r.Target("v1.0"))
		stranger := gitsourcetest.NewSSHKey(t)
		r.SignTag("v1.0", stranger)
		u.submit(t, failure.Denied, stranger.Fingerprint, r.Target("v1.0"))
		r.SignTag("v1.0", u.key)
		r.SignTag("sdk/v1.0", u.key)
		u.submit(t, failure.Denied, "leave out --no-environment", r.Target("v1.0"), "--no-environment")
		u.submit(t, failure.Denied, "leave out --version", r.Target("v1.0"), "--version", "1.0.0")
		u.submit(t, failure.Denied, "another source", r.Target("sdk/v1.0"))
		if all, err := u.PublisherConn.ListReleases(t.Context(), bus.ListRequest{}); err != nil || len(all) > 0 {
			t.Errorf("releases: %v, %v", all, err)
		}
		u.submit(t, failure.OK, "the tag is signed by SSH key "+u.key.Fingerprint, r.Target("v1.0"), "--arch", "all")
	})

	t.Run("keeps the token of an input out of the log", func(t *testing.T) {
		u.workspace.Write(t, "font.ttf", "font")
		server := httptest.NewServer(http.FileServerFS(os.DirFS(u.workspace.Dir)))
		defer server.Close()
		r := newTaggedRepository(t, fmt.Sprintf("name: private\ninputs: [{url: '%s/font.ttf?t=hush', sha256: '%v'}]", server.URL, attest.SHA256([]byte("font"))))
		release := u.submit(t, failure.OK, "rebuilders get font.ttf from the coordinators", r.Dir)
		request := string(testkit.Must(u.Writer.Release(t.Context(), release)).Body.Payload)
		for _, private := range []string{"hush", r.Dir} {
			if strings.Contains(request, private) {
				t.Errorf("the request has %s: %s", private, request)
			}
		}
	})

	t.Run("refuses a new pre-release whose packages would outrank its final version", func(t *testing.T) {
		r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": "name: early"})
		// tag makes a new commit, and returns the arguments that submit it with a package.
		tag := func(version, inPackage string) []string {
			r.Commit(map[string]string{"VERSION": version})
			r.Tag("v" + version)
			name, deb := u.packages.Add(t, apttest.Package{Name: "early", Version: inPackage})
			u.workspace.Write(t, filepath.Join(version, filepath.Base(name)), string(deb))
			return []string{r.Target("v" + version), "--claim", version}
		}
		u.submit(t, failure.Usage, "tag it with a hyphen, as version 2.0.0-RC1", tag("2.0.0.RC1", "2.0.0.RC1")...)
		u.submit(t, failure.OK, "is open", tag("2.0.0-RC1", "2.0.0~RC1")...)

		lettered := tag("1.1.1w", "1.1.1w")
		u.submit(t, failure.Usage, "such as '[0-9.]+[a-z]'", lettered...)
		u.failBuilds(t, u.submit(t, failure.OK, "is open", append(lettered, "--final-versions", "[0-9.]+[a-z]")...))
		u.submit(t, failure.OK, "is open", append(lettered, "--again")...)

		withoutPackages := tag("3.0b1", "3.0b1")[0]
		u.submit(t, failure.OK, "is open", withoutPackages)
	})

	t.Run("tells the directories of a commit apart", func(t *testing.T) {
		r := newTaggedRepository(t, "")
		r.Commit(map[string]string{"a/twin/README": "", "b/twin/README": ""})
		r.SignTag("v2.0", u.key)
		first := u.submit(t, failure.OK, "twin 2.0", r.Dir+"/a/twin")
		u.AwaitState(t, first, bus.StateBuilding)
		if u.submit(t, failure.OK, "subdirectory b/twin", r.Dir+"/b/twin") == first {
			t.Error("another directory got the same release")
		}
		r.Git("tag", "later", "HEAD^")
		u.submit(t, failure.OK, first.String(), r.Target("v2.0")+"#subdirectory=a/twin")
		u.submit(t, failure.Denied, "add subdirectories:", r.Dir+"/a/twin", "--source", "signed")
	})

	t.Run("continues with the release of the commit", func(t *testing.T) {
		r := newTaggedRepository(t, "name: hello")
		const again = "continuing with that release"
		release := u.submit(t, failure.OK, "tag v1.0, commit "+r.Head(), r.Target("v1.0"), "--commit", r.Head())
		u.updateArchive(t, "3")
		if second := u.submit(t, failure.OK, again, r.Dir); second != release {
			t.Errorf("while %v is open, %v was opened", release, second)
		}
		for range 2 { // nothing else makes the second of these requests differ from the first
			u.failBuilds(t, release)
			failed := release
			release = u.submit(t, failure.OK, "requesting a new release", r.Dir)
			if release == failed {
				t.Fatal("no release follows the failed one")
			}
		}

		b := harness.Build(t, "1.0", "", "hello-1.0.tar.gz")
		b.Artifacts[0].Kind = "file"
		u.VoteAll(t, release, b)
		u.AwaitState(t, release, bus.StateSigned)
		u.updateArchive(t, "4")
		u.workspace.Write(t, "dist/hello-1.0.tar.gz", string(b.Files[0]))
		for range 2 {
			u.submit(t, failure.OK, "signed, verified: release "+release.String(), r.Dir, "--claim", "dist", "--wait", "--out", "dist")
			u.workspace.Run(t, failure.OK, "reprosign", "verify", "--dir", "dist", "--version", "v1.0")
		}
		u.workspace.Write(t, "dist/hello-1.0.tar.gz", "another build")
		u.submit(t, failure.Refused, "your hello-1.0.tar.gz is not one of its files", r.Dir, "--claim", "dist")

		u.workspace.Run(t, failure.OK, "reprosign", "withdraw", release.String(), "--as", "publisher", "--reason", "it has a fault")
		u.AwaitState(t, release, bus.StateWithdrawn)
		u.submit(t, failure.Refused, "withdrawn", r.Dir, "--no-environment")
	})

	t.Run("says that a release keeps its earlier tag", func(t *testing.T) {
		r := newTaggedRepository(t, "name: retagged")
		u.submit(t, failure.OK, "is open", r.Dir)
		r.Git("tag", "--force", "--message", "another message", "v1.0")
		u.submit(t, failure.OK, "the tag has changed", r.Dir)
	})

	t.Run("does not undo a withdrawal unless it is told to", func(t *testing.T) {
		r := newTaggedRepository(t, "name: stuck")
		release := u.submit(t, failure.OK, "is open", r.Dir)
		u.workspace.Run(t, failure.OK, "reprosign", "withdraw", release.String(), "--as", "publisher", "--reason", "its packages are gone")
		u.AwaitState(t, release, bus.StateWithdrawn)
		u.updateArchive(t, "5")
		u.submit(t, failure.Refused, "--again", r.Dir)
		again := []string{r.Dir, "--inputs", "trust.json"}
		u.failBuilds(t, u.submit(t, failure.OK, "is open", again...))
		release = u.submit(t, failure.OK, "requesting a new release", again...)
		u.updateArchive(t, "6")
		u.submit(t, failure.OK, "continuing with that release", again...)
		u.workspace.Run(t, failure.OK, "reprosign", "withdraw", release.String(), "--as", "publisher", "--reason", "it has a fault")
		u.AwaitState(t, release, bus.StateWithdrawn)
		u.submit(t, failure.Refused, "withdrawn", again...)
		u.submit(t, failure.OK, "is open", r.Dir, "--again")
	})

	t.Run("whose build has a file named as a signature does not pass the gate", func(t *testing.T) {
		release := u.submit(t, failure.OK, "is open", newTaggedRepository(t, "name: pair").Dir)
		b := harness.Build(t, "1.0", "", "pair-1.0.tar.gz", "pair-1.0.tar.gz.asc")
		for i := range b.Artifacts {
			b.Artifacts[i].Kind = "file"
			u.workspace.Write(t, "pair/"+b.Artifacts[i].Name, string(b.Files[i]))
		}
		u.VoteAll(t, release, b)
		u.workspace.Run(t, failure.OK, "reprosign", "wait", release.String(), "--evidence", "pair")
		const want = "pair/pair-1.0.tar.gz: pair-1.0.tar.gz.asc is another file, not its signature"
		if out := u.workspace.Run(t, failure.Unverified, "reprosign", "verify", "--dir", "pair"); !strings.Contains(out, want) {
			t.Errorf("want %q in:\n%s", want, out)
		}
	})

	t.Run("keeps the rules under which the commit was signed", func(t *testing.T) {
		rulesOf := func(release attest.Digest) project.Rules {
			return project.RulesOf(testkit.Must(attest.ParseRequest(testkit.Must(u.Writer.Release(t.Context(), release)).Body.Payload)).Recipe)
		}
		r := newTaggedRepository(t, "name: old")
		u.submit(t, failure.Usage, "version 9 of the built-in rules", r.Dir, "--rules", "9")
		u.submit(t, failure.Usage, "can get no new votes", r.Dir, "--rules", "1")
		u.failBuilds(t, u.submit(t, failure.OK, "is open", r.Dir, "--rules", "2"))
		release := u.submit(t, failure.OK, "requesting a new release", r.Dir)
		if got := rulesOf(release); got != project.NewestRules {
			t.Errorf("after a failed release, the rules are %v", got)
		}
		u.AwaitState(t, release, bus.StateBuilding)
		u.submit(t, failure.Refused, "reprosign withdraw "+release.String(), r.Dir, "--rules", "2")
		u.failBuilds(t, release)

		release = u.submit(t, failure.OK, "is open", r.Dir, "--rules", "2")
		u.AwaitState(t, release, bus.StateBuilding)
		u.submit(t, failure.OK, release.String(), r.Dir)
		b := harness.Build(t, "1.0", "", "old-1.0.tar.gz")
		b.Artifacts[0].Kind = "file"
		u.VoteAll(t, release, b)
		u.AwaitState(t, release, bus.StateSigned)
		if again := u.submit(t, failure.OK, "version 2 of the built-in rules", r.Dir, "--again"); again == release || rulesOf(again) != 2 {
			t.Errorf("%v is built again as %v, with rules %v", release, again, rulesOf(again))
		}
		// The names stay taken.
		u.failBuilds(t, u.submit(t, failure.OK, "continuing", r.Dir, "--again"))
		u.workspace.Run(t, failure.OK, "reprosign", "withdraw", release.String(), "--as", "publisher", "--only-release", "--reason", "early")
		u.AwaitState(t, release, bus.StateWithdrawn)
		u.submit(t, failure.OK, "version 2 of the built-in rules", r.Dir, "--again")
	})

	// signedWithRules has the tag of r signed under these rules. It makes two requests
	// itself, from one that has uploaded the packs, and calls afterFailure between them.
	signedWithRules := func(t *testing.T, r *gitsourcetest.Repository, rules string, afterFailure func(failed attest.Digest)) attest.Digest {
		t.Helper()
		failed := u.submit(t, failure.OK, "is open", r.Dir, "--rules", "5")
		u.failBuilds(t, failed)
		q := testkit.Must(attest.ParseRequest(testkit.Must(u.Writer.Release(t.Context(), failed)).Body.Payload))
		q.Recipe.Parameters[project.ParamRules] = rules
		request := func(inputs string) attest.Digest {
			q.Inputs = attest.SHA256([]byte(inputs))
			return u.Submit(t, bus.SubmitRequest{Request: testkit.Must(q.Seal(u.Publisher))})
		}
		failed = request("first")
		u.failBuilds(t, failed)
		afterFailure(failed)
		release := request("second")
		u.AwaitState(t, release, bus.StateBuilding)
		b := harness.Build(t, "1.0", "", q.Source+"-1.0.tar.gz")
		b.Artifacts[0].Kind = "file"
		u.VoteAll(t, release, b)
		u.AwaitState(t, release, bus.StateSigned)
		return release
	}

	t.Run("finds a release of rules 1 but does not request it again", func(t *testing.T) {
		r := newTaggedRepository(t, "name: retired")
		release := signedWithRules(t, r, "1", func(failed attest.Digest) {
			harness.Expect(t, u.workspace.Run(t, failure.Refused, "reprosign", "retry", failed.String()), "no new votes", "submit its tag again")
		})
		u.submit(t, failure.OK, release.String(), r.Dir)
		u.submit(t, failure.Refused, "no new votes", r.Dir, "--again")
	})

	t.Run("refuses a slip unless the commit was released with it", func(t *testing.T) {
		r := newTaggedRepository(t, "name: slip\nchecksums: no")
		const slip = "checksums: no would be used as a name"
		u.submit(t, failure.Usage, slip, r.Dir)
		signedWithRules(t, r, "2", func(attest.Digest) { u.submit(t, failure.Usage, slip, r.Dir, "--again") })
		u.submit(t, failure.OK, "building again", r.Dir, "--again")
	})

	t.Run("refuses a tag that was moved since", func(t *testing.T) {
		r := newTaggedRepository(t, "name: moved")
		first := r.Head()
		u.submit(t, failure.OK, "is open", r.Dir)
		r.Commit(map[string]string{"README": "changed"})
		r.Tag("v1.0")
		u.submit(t, failure.Refused, first, r.Dir)
	})
}

func TestE2EWhatWasSignedGetsTheSignatureOfTheNextKeyWithAgain(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)
	u.workspace.Write(t, "source.txt", "source")
	u.workspace.Write(t, "recipe.yaml", fmt.Sprintf("backend: command\nparameters: {command: copy, sha256: '%v'}\nsources: [{name: source.txt, sha256: '%[1]v', size: 6}]\n",
		attest.SHA256([]byte("source"))))
	sources := map[string][]string{
		"tag":    {newTaggedRepository(t, "name: tag").Dir},
		"recipe": {"recipe.yaml", "--source", "recipe", "--version", "1.0", "--arch", evidencetest.Architecture},
	}
	// sign has a release built, and returns its recipe.
	sign := func(name string, release attest.Digest, certificate string) attest.Recipe {
		b := harness.Build(t, "1.0", "", name+"-1.0.tar.gz")
		b.Artifacts[0].Kind = "file"
		u.VoteAll(t, release, b)
		wantSignedBy(t, u.Installation, release, b, certificate)
		return testkit.Must(attest.ParseRequest(testkit.Must(u.Writer.Release(t.Context(), release)).Body.Payload)).Recipe
	}
	recipes := map[string]attest.Recipe{}
	for name, args := range sources {
		recipes[name] = sign(name, u.submit(t, failure.OK, "is open", args...), u.Certificate.Fingerprint())
	}

	next, _ := harness.AnotherCertificate(t)
	testkit.Check(t, u.RunningSigner.Hold(next))
	fingerprint := next.Certificate.Fingerprint()
	adoptPolicy(t, u.Installation, func(p *policy.Policy) { p.Suites[0].Certificates[0].Fingerprint = fingerprint })
	u.updateArchive(t, "3")
	u.submit(t, failure.OK, "no signature by certificate "+fingerprint+"; to get one, add --again", sources["tag"]...)
	for name, args := range sources {
		args = append(args, "--again")
		release := u.submit(t, failure.OK, "is open", args...)
		if second := u.submit(t, failure.OK, "", args...); second != release {
			t.Errorf("%s: while %v is open, %v was opened", name, release, second)
		}
		if diff := cmp.Diff(recipes[name], sign(name, release, fingerprint)); diff != "" {
			t.Errorf("%s is built in another way (-first +again):\n%s", name, diff)
		}
	}

	testkit.Must(storetest.Open(t, u.DSN).Owner.Exec(t.Context(), `DELETE FROM request_files; DELETE FROM index_files`))
	sign("tag", u.submit(t, failure.OK, "today's packages", append(sources["tag"], "--again")...), fingerprint)
}
