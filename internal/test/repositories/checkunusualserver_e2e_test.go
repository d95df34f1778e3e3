//go:build e2e

package repositories_test

import (
	"os"
	"path"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// lureMarker is part of a lure: an entry that gives false relations to a file of the other repository.
// The check accepts that file, so only its refusal of the whole index protects the machine.
const lureMarker = "signed-by-hand"

// prepareAttack serves a random mix of genuine, forged and missing files at each place, to
// vary the state that the machine stores before the attack.
func (u *unusualTrial) prepareAttack() {
	u.replayGenuineFiles()
	for _, x := range u.places {
		if u.oneIn(2) {
			u.forge(x)
		}
		u.withholdSome(x, append(x.evidenceFiles(), x.indexFiles()...))
	}
}

// attack serves an unusual index at the last of the thief's places, and sometimes at the others too.
func (u *unusualTrial) attack() {
	u.replayGenuineFiles()
	last := len(u.places) - 1
	for _, x := range u.places[:last] {
		if u.oneIn(4) {
			u.forge(x)
		}
		u.withholdSome(x, append(x.evidenceFiles(), x.indexFiles()...))
	}
	u.forge(u.places[last])
	u.withholdSome(u.places[last], u.places[last].evidenceFiles())
}

// coverUp sometimes lets apt store the forged lists, and then serves a genuine Release file that does not name all
// of them. If a mirror has no Signed-By, even the other repository's Release file will do.
func (u *unusualTrial) coverUp(s machineSetup) {
	x := u.places[len(u.places)-1]
	switch {
	case s.globalKeys && x != u.thief && u.oneIn(2):
		u.leaveListsBehind()
		u.logf("%s gets an index of the other repository", x)
		x.source.key = u.otherKey
		x.listByHand(truthful(u.libc))
	case u.tool.format == policy.IndexApt && u.oneIn(8):
		u.leaveListsBehind()
		u.logf("%s gets a new index of the admins", x)
		u.publishIndex(x)
	}
}

// leaveListsBehind runs an update that no hook sees. Another source fails from then on, because apt deletes
// unused lists after each flawless update.
func (u *unusualTrial) leaveListsBehind() {
	u.perform(u.interruptedUpdate)
	u.withhold(u.other, path.Dir(u.other.indexPath())+"/*Release*")
}

// replayGenuineFiles serves an index with its evidence, notices and policies, each from any time.
func (u *unusualTrial) replayGenuineFiles() {
	u.site.hidesMissing.Store(u.oneIn(4))
	u.logf("\nthe server answers 403 for missing files: %t", u.site.hidesMissing.Load())
	stages := []stage{released, withdrawn, lifted, exempted, builtAlone}
	for _, x := range u.places {
		index := oneOf(u.dice, stages...)
		notices := oneOf(u.dice, stages...)
		trust := u.randomExcerpt(u.rolls.IntN(len(u.rotation)))
		u.logf("%s gets the index of stage %s, the notices of stage %s, and %v", x, index, notices, trust)
		x.replay(index)
		x.www.Write(u.t, noticesPath, string(u.read(path.Join(string(notices), noticesPath))))
		x.put(trustPath, trust.trustFile())
		// A failed download from an earlier index would end a transaction before the check sees it.
		x.serveAs("pool/"+u.hello.path, u.read(u.hello.path))
		x.serveAs("pool/"+u.world.path, u.read(u.world.path))
	}
}

// replay serves a stage in the way that the thief's source needs.
func (x *thief) replay(s stage) {
	if x.source.name == x.indexName() {
		x.serve(s)
		return
	}
	x.serveRenamed(s)
	x.removeUnwantedSignature()
}

// removeUnwantedSignature leaves the database of a source unsigned, if the source signs only its packages.
func (x *thief) removeUnwantedSignature() {
	if x.source.signed == signedPackages {
		x.removeSignature()
	}
}

// forge serves an unusual index that is signed with any of the stolen keys.
func (u *unusualTrial) forge(x *thief) {
	x.source.key = oneOf(u.dice, u.stolen...)
	u.logf("the thief writes %s, and signs with %v", x, x.source.key.UserIDs())
	if u.oneIn(2) {
		u.forgeByHand(x)
	} else {
		u.forgeWithEvidence(x)
	}
	x.removeUnwantedSignature()
}

func (u *unusualTrial) forgeByHand(x *thief) {
	// Whoever serves an unsigned database may state any relations, with or without a stolen key.
	withLure := x.source.signed != signedPackages
	style := signatureStyle{onlyKeyID: u.oneIn(3), afterStranger: u.oneIn(6), onlyDetached: u.oneIn(4)}
	u.logf("the index is signed by hand: %+v", style)
	x.signByHand(u.writeUnusualIndex(x, withLure), style)
}

// forgeWithEvidence serves an unusual index with valid evidence. It lists no lure, because
// this attack needs the signer's host, whose holder can choose among genuine packages
// anyway.
func (u *unusualTrial) forgeWithEvidence(x *thief) {
	x.policies = u.rotation.upToLastWith(x.source.key).envelopes()
	u.logf("the index has evidence under policy %d", len(x.policies))
	x.signWithEvidence(u.writeUnusualIndex(x, false))
}

func (u *unusualTrial) writeUnusualIndex(x *thief, withLure bool) []byte {
	if u.tool.format == policy.IndexApt {
		return u.writeUnusualRelease(x, withLure)
	}
	return u.writeUnusualDatabase(x, withLure)
}

// evidenceFiles returns patterns for the files that only the check downloads.
func (x *thief) evidenceFiles() []string {
	return []string{trustPath, noticesPath, path.Join(evidencelayout.Directory(evidencetest.Suite), "*", "*.json")}
}

// indexFiles returns patterns for the files that the package manager downloads in an update.
func (x *thief) indexFiles() []string {
	if x.tool.format == policy.IndexPacman {
		return []string{x.indexPath(), x.indexPath() + ".sig"}
	}
	dir := path.Dir(x.indexPath())
	return []string{dir + "/InRelease", dir + "/*Release*", dir + "/main/*/Packages*"}
}

// withholdSome picks some of patterns at random, and deletes or corrupts the matching
// files.
func (u *unusualTrial) withholdSome(x *thief, patterns []string) {
	for _, pattern := range patterns {
		if !u.oneIn(8) {
			continue
		}
		if u.oneIn(3) {
			u.corrupt(x, pattern)
		} else {
			u.withhold(x, pattern)
		}
	}
}

func (u *unusualTrial) withhold(x *thief, pattern string) {
	u.logf("%s withholds %s", x, pattern)
	for _, file := range testkit.Must(filepath.Glob(filepath.Join(x.www.Dir, pattern))) {
		testkit.Check(u.t, os.Remove(file))
	}
}

func (u *unusualTrial) corrupt(x *thief, pattern string) {
	u.logf("%s has garbage in %s", x, pattern)
	for _, file := range testkit.Must(filepath.Glob(filepath.Join(x.www.Dir, pattern))) {
		testkit.Check(u.t, os.WriteFile(file, []byte("<html>"), 0o644))
	}
}

func (x *thief) String() string { return x.source.name + " at " + x.source.url }
