//go:build long

package repositories_test

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// withRemote returns a test whose jobs run the guide's command with --remote, in place of the script.
func withRemote(test func(*bucketFixture)) func(*bucketFixture) {
	return func(h *bucketFixture) {
		h.recipe = harness.Block(h.t, "guides/object-store.md", "remote")
		if h.tool.format == policy.IndexPacman {
			h.recipe = strings.NewReplacer("store:packages/apt", h.remote, "*.deb", "*.pkg.tar.zst").Replace(h.recipe)
		}
		test(h)
	}
}

func nextJobHeals(h *bucketFixture) {
	hello := h.packed("hello", 1)
	h.job(hello)

	// The upload fails before clients see the new index, and then at its very end.
	endings := map[policy.IndexFormat][]string{
		policy.IndexApt:    {"/InRelease", "/Release"},
		policy.IndexPacman: {".db.sig", ".db"},
	}[h.tool.format]
	for i, ending := range endings {
		plus, world := h.packed("afl++", i+1), h.packed("world", i+1)
		h.failFrom(ending)
		h.runOn(h.newRunner(plus), 1, h.recipe)
		h.wantNothingOutdated()
		h.acceptWrites()
		h.job(world)
		h.wantOffered(hello, plus, world)
	}
}

func refusedJobSignsNothing(h *bucketFixture) {
	first := h.packed("hello", 1)
	h.job(first)
	h.failFrom("")
	said := h.runOn(h.newRunner(h.packed("hello", 3)), 1, h.recipe)
	harness.Expect(h.t, said, "403", "check that the remote has room and that you may write")
	// Without a new package, the job tries to write a hidden file.
	harness.Expect(h.t, h.runOn(h.newRunner(first), 1, h.recipeWith("--field Label=Other --yes")), ".reprosign-probe")

	// The signer would refuse this version if it had signed the higher version.
	h.acceptWrites()
	second := h.packed("hello", 2)
	h.job(second)
	h.wantOffered(second)

	h.runOn(h.newRunner(second), 0, h.recipeWith("--keep 1"))
	if !slices.Contains(h.uploaded, ".reprosign-probe") {
		h.t.Errorf("a job without a new package has not tested its rights: %q", h.uploaded)
	}
	if h.stored[".reprosign-probe"] {
		h.t.Error("the hidden file is still in the store")
	}
}

func scriptTakesTurns(h *bucketFixture) {
	files := []*packageFile{h.packed("afl++", 1), h.packed("second", 1), h.packed("third", 1)}
	h.job(files[0])
	h.runOn(h.newRunner(files[1]), 0, h.script)
	if slices.ContainsFunc(h.uploaded, func(name string) bool { return strings.Contains(name, "afl") }) {
		h.t.Errorf("the script has uploaded an unchanged package again: %q", h.uploaded)
	}
	h.job(files[2])
	h.wantOffered(files...)
}

func releaseIsRolledBack(h *bucketFixture) {
	good, bad := h.rebuilt("afl++", 1), h.rebuilt("afl++", 2)
	h.job(good)
	h.job(bad)
	rollback := words.Shell("reprosign", "rollback", "afl++", "--remote", h.remote, "--key", h.in("alice.pem"), "--key", h.in("bob.pem"))

	// An admin who may not write withdraws nothing, so the next job still lists the bad version.
	h.failFrom("")
	harness.Expect(h.t, h.runOn(h.newRunner(), 1, rollback), "403")
	h.acceptWrites()
	world := h.packed("world", 1)
	h.job(world)
	h.wantOffered(bad, world)

	h.runOn(h.newRunner(), 0, rollback)
	h.wantNothingOutdated()
	h.wantOffered(good, world)
	for name := range h.stored {
		if strings.Contains(name, "afl") && strings.Contains(name, bad.version()) {
			h.t.Errorf("the store still has %q", name)
		}
	}
}
