//go:build long

package repositories_test

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongJobsPublishThroughAnObjectStore(t *testing.T) {
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	s3 := startS3(t)
	apt := []policy.IndexFormat{policy.IndexApt}
	pacman := []policy.IndexFormat{policy.IndexPacman}
	both := []policy.IndexFormat{policy.IndexApt, policy.IndexPacman}
	for _, c := range []struct {
		name    string
		formats []policy.IndexFormat
		run     func(*bucketFixture)
	}{
		{"clients work between any two writes", both, clientsWorkBetweenWrites},
		{"an interrupted upload is completed", both, interruptedUploadIsCompleted},
		{"an interrupted first upload is restored", both, interruptedFirstUploadIsRestored},
		{"unusual file names are served", both, unusualNamesAreServed},
		{"only changes are uploaded", both, onlyChangesAreUploaded},
		{"a new signature of a package is served at once", pacman, newSignatureIsServed},
		{"files are uploaded in parts", pacman, filesAreUploadedInParts},
		{"a replaced list stays", apt, replacedListStays},
		{"clients work between any two writes with --remote", both, withRemote(clientsWorkBetweenWrites)},
		{"only changes are uploaded with --remote", both, withRemote(onlyChangesAreUploaded)},
		{"the next job with --remote heals an interrupted upload", both, withRemote(nextJobHeals)},
		{"a job with --remote that may not write has nothing signed", apt, withRemote(refusedJobSignsNothing)},
		{"jobs with --remote take turns with the script", both, withRemote(scriptTakesTurns)},
		{"a release is rolled back with --remote", both, withRemote(releaseIsRolledBack)},
	} {
		for _, format := range c.formats {
			t.Run(c.name+"/"+string(format), func(t *testing.T) {
				t.Parallel()
				c.run(newBucketFixture(t, s3, format, programs))
			})
		}
	}
}

func clientsWorkBetweenWrites(h *bucketFixture) {
	const checked = "built by at least 2 operators" // The check says this when it lets a package pass.
	before, after := h.rebuilt("hello", 1), h.rebuilt("hello", 2)
	world := h.rebuilt("world", 1)
	h.job(before, world)
	upgrade := h.startCheckedMachine(h.packed("hello", 0))
	harness.Expect(h.t, upgrade(), checked)

	// A new policy changes the trust file and the evidence under their old names.
	h.nextPolicy(func(x *policy.Index) { x.Rule = attest.IndexAll })
	var upgrades string
	h.beforeWrite = func(name string) bool {
		h.t.Logf("before %s", name)
		h.wantNothingOutdated()
		if h.wantPacmanToRefuseHalfADatabase() {
			return true
		}
		if slices.Contains(h.uploaded, "dists/stable/InRelease") || slices.Contains(h.uploaded, "main.db") {
			h.wantOffered(after, world)
		} else {
			h.wantOffered(before, world)
		}
		upgrades += upgrade()
		return true
	}
	h.job(after)
	h.wantNothingOutdated()
	h.wantOffered(after, world)
	harness.Expect(h.t, upgrades+upgrade(), checked)
	harness.Expect(h.t, strings.Join(h.uploaded, "\n"), "trust.json")
}

// wantPacmanToRefuseHalfADatabase reports whether only one of a database and its signature is uploaded. The
// client then downloads both and refuses them, so its next update shows that a retry is enough.
func (h *bucketFixture) wantPacmanToRefuseHalfADatabase() bool {
	for database, update := range map[string]string{"main.db": "-Syy", "main.files": "-Fyy"} {
		if slices.Contains(h.uploaded, database) != slices.Contains(h.uploaded, database+".sig") {
			harness.Expect(h.t, h.Run(h.t, 1, "pacman", "--config", "client/pacman.conf", update), "signature")
			return true
		}
	}
	return false
}

func interruptedUploadIsCompleted(h *bucketFixture) {
	h.job(h.packed("hello", 1))

	// The upload fails at the package, then before clients see the new index, and then at its very end.
	endings := map[policy.IndexFormat][]string{
		policy.IndexApt:    {".deb", "/InRelease", "/Release"},
		policy.IndexPacman: {".pkg.tar.zst", ".db.sig", ".db"},
	}[h.tool.format]
	second := h.packed("hello", 2)
	runner := h.newRunner(second)
	script := h.recipe
	for _, ending := range endings {
		h.failFrom(ending)
		h.runOn(runner, 1, script)
		h.wantNothingOutdated()
		script = h.uploadCommand()
	}
	h.acceptWrites()
	h.runOn(runner, 0, script)
	h.wantOffered(second)

	// The runner is gone after the failure, so the next job has to restore the index.
	hello, world := h.packed("hello", 3), h.packed("world", 1)
	h.failFrom(endings[2])
	h.runOn(h.newRunner(hello), 1, h.recipe)
	h.acceptWrites()
	harness.Expect(h.t, h.runOn(h.newRunner(world), 3, h.recipe), "does not have the last signed index")
	h.runOn(h.newRunner(world), 0, h.recipeWith("--restore"))
	h.wantOffered(hello, world)

	// Or the next job gives up the lost job's package.
	h.failFrom(endings[0])
	h.runOn(h.newRunner(h.packed("lost", 1)), 1, h.recipe)
	h.acceptWrites()
	h.runOn(h.newRunner(world), 0, h.recipeWith("--supersede"))
	h.wantOffered(hello, world)
}

func interruptedFirstUploadIsRestored(h *bucketFixture) {
	hello := h.packed("hello", 1)
	h.failFrom(map[policy.IndexFormat]string{policy.IndexApt: "/InRelease", policy.IndexPacman: ".db.sig"}[h.tool.format])
	h.runOn(h.newRunner(hello), 1, h.recipe)
	h.acceptWrites()
	harness.Expect(h.t, h.runOn(h.newRunner(hello), 1, h.recipe), "pass --restore")
	h.runOn(h.newRunner(hello), 0, h.recipeWith("--restore --yes"))
	h.wantOffered(hello)
}

func unusualNamesAreServed(h *bucketFixture) {
	plus := &packageFile{name: "afl++", label: "1:2.0~rc1+git5-1"}
	h.pack(plus)
	hello := h.packed("hello", 1)
	h.job(plus)
	h.job(hello)
	h.wantOffered(plus, hello)

	h.runOn(h.newRunner(hello), 0, h.recipeWith("--remove '"+h.in(plus.path)+"'"))
	h.wantOffered(hello)
	for name := range h.stored {
		if strings.Contains(name, "afl") {
			h.t.Errorf("the store still has %q", name)
		}
	}
}

func onlyChangesAreUploaded(h *bucketFixture) {
	plus := h.packed("afl++", 1)
	h.job(plus)
	name := h.uploaded[slices.IndexFunc(h.uploaded, func(name string) bool { return path.Base(name) == plus.path })]
	fetchObject(h.t, h.server, name)
	header, _ := fetchObject(h.t, h.server, name)
	if got := header.Get("X-Cache"); got != "HIT" {
		h.t.Errorf("the second request for a package is a %s, want a HIT", got)
	}
	// The name can return with other bytes, so the cache must not keep the package for long.
	harness.Expect(h.t, header.Get("Cache-Control"), "max-age=300")

	h.job(plus)
	if len(h.uploaded) > 0 {
		h.t.Errorf("a job without changes has uploaded %q", h.uploaded)
	}
	h.job(h.packed("hello", 1))
	if slices.ContainsFunc(h.uploaded, func(name string) bool { return strings.Contains(name, "afl") }) {
		h.t.Errorf("an unchanged package is uploaded again: %q", h.uploaded)
	}
}

func newSignatureIsServed(h *bucketFixture) {
	plus := h.packed("afl++", 1)
	for _, signature := range []string{"by the old key", "by the new key"} {
		runner := &harness.Workspace{Dir: h.newRunner(plus)}
		runner.Write(h.t, "dist/"+plus.path+".sig", signature)
		h.runOn(runner.Dir, 0, h.recipe)
		_, served := fetchObject(h.t, h.server, strings.ReplaceAll(plus.path, "+", " ")+".sig")
		if served != signature {
			h.t.Errorf("the CDN serves the signature %q, want %q", served, signature)
		}
	}
}

func replacedListStays(h *bucketFixture) {
	const place = "dists/stable/main/binary-amd64/"
	h.job(h.packed("hello", 1))
	_, list := fetchObject(h.t, h.origin, place+"Packages")
	byHash := place + "by-hash/SHA256/" + attest.SHA256([]byte(list)).String()
	object := h.remote + "/" + byHash
	h.runOn(h.newRunner(), 0, "rclone touch --timestamp 2001-01-15T00:00:00 "+object)
	harness.Expect(h.t, h.Run(h.t, 0, "rclone", "lsl", object), "2001-01-")
	h.job(h.packed("hello", 2))
	h.job(h.packed("hello", 3))
	if !h.stored[byHash] {
		h.t.Errorf("%s is deleted, although it was replaced just now", byHash)
	}
}

// filesAreUploadedInParts has rclone send the requests that it otherwise uses for files above 200 MiB.
func filesAreUploadedInParts(h *bucketFixture) {
	h.Environ = append(h.Environ, "RCLONE_S3_UPLOAD_CUTOFF=0")
	hello := h.packed("hello", 1)
	h.job(hello)
	h.wantOffered(hello)
}
