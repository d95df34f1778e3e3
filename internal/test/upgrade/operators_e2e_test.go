//go:build e2e

package upgrade_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAnInstallationOfAReleasedVersionGoesOn(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachReleased(t, func(t *testing.T, then released) {
		u := upgrade(t, then, today)
		u.renew(t, then, attest.IndexNew, "--yes") // only this rule tells an exemption that has ended from none
		n := u.submitNext(t, 1)
		u.wantSigned(t, n)
		if !then.first() {
			u.wantRepositoriesContinued(t)
			u.wantImportContinued(t)
		}
		u.wantFound(t, then, n)
		u.wantMonitorsGoOn(t, then)
	})
}

// certifiedToday is how often certify has a new key sign: its certificate and its revocation.
const certifiedToday = 2

// certified is [certifiedToday] for a released version.
func (r released) certified() int {
	if r.early() {
		return 1
	}
	return certifiedToday
}

// wantFound checks that all is there that a released version stored and that came
// after it, that it means what it meant, and that each file was signed once.
func (u *upgraded) wantFound(t *testing.T, then released, later ...next) {
	t.Helper()
	signed := map[string]bool{} // the signatures of then: releases with the same bytes have the same
	for _, r := range then.releases {
		if r.state == string(bus.StateBuilding) {
			u.wantBegunAgain(t, r.id)
			continue
		}
		u.await(t, r.id, fmt.Sprintf("%s with votes %q", r.state, r.votes), func(s shownRelease) bool {
			return s.State == r.state && slices.Equal(s.votes(), r.votes)
		})
		if r.state == string(bus.StateSigned) {
			for _, s := range u.wantVerified(t, r.id, then.evidence(t, r.id)) {
				signed[string(s.Signature)] = true
			}
		}
	}
	for _, n := range later {
		u.await(t, n.id, "signed with votes that agree", func(s shownRelease) bool {
			return s.State == string(bus.StateSigned) && slices.Equal(s.votes(), []string{"agrees", "agrees", "agrees"})
		})
	}
	u.wantSignatures(t, "stable", uint64(then.certified()+len(signed)))
	u.wantSignatures(t, "next", uint64(certifiedToday+len(later)))
	path, entries := then.entries(t)
	if !bytes.Equal(u.get(t, path), entries) {
		t.Errorf("%s of the log is not what it was", path)
	}
	u.reprosign(t, "log", "verify", u.url)
	if !bytes.HasPrefix(u.read(t, promisesFile), u.promised) {
		t.Error("the signer's promises do not begin with those of then")
	}
}

// wantBegunAgain checks a release that was being built when the processes were
// stopped. Its sources are gone with the old place of the installation, so that
// the next attempt need not be signed.
func (u *upgraded) wantBegunAgain(t *testing.T, release attest.Digest) {
	t.Helper()
	first := u.await(t, release, "expired and tried again", func(s shownRelease) bool {
		return s.State == string(bus.StateExpired) && s.Newest != release
	})
	u.await(t, first.Newest, "answered by all rebuilders, with a reason", func(s shownRelease) bool {
		return len(s.Votes) == 3 && !slices.Contains(s.votes(), "pending") && s.Reason != ""
	})
}

// awaitCutOffBuilds lets the attempts end that follow builds which were cut off. The next
// policy would supersede them, and agents that learn of it first would not answer. If the
// stored policy has expired, these attempts begin only under the next one.
func (u *upgraded) awaitCutOffBuilds(t *testing.T, then released) {
	t.Helper()
	if _, p := u.policyIn(t, "policy-2.json"); p.InForce(attest.At(time.Now())) != nil {
		return
	}
	for _, r := range then.releases {
		if r.state == string(bus.StateBuilding) {
			u.wantBegunAgain(t, r.id)
		}
	}
}

// wantVerified checks a signed release as users do who kept its files and its
// evidence, with the signatures that are published now. It returns the original signatures.
func (u *upgraded) wantVerified(t *testing.T, release attest.Digest, kept []byte) []evidence.Signature {
	t.Helper()
	u.reprosign(t, "wait", release.String(), "--timeout=0") // verifies what the coordinator has
	u.write(t, "kept.json", kept)
	bundle, err := evidence.Parse(kept)
	testkit.Check(t, err)
	for _, s := range bundle.Signatures {
		u.write(t, "now.sig", u.get(t, fmt.Sprintf("releases/%v/signatures/%s/%s.sig", release, s.Certificate, s.Artifact)))
		u.reprosign(t, "verify", fmt.Sprintf("published/%v/out/%s", release, s.Artifact), "kept.json", "--signature", "now.sig")
	}
	return bundle.Signatures
}

// renew has the admins sign the next policy, with a new key and its certificate:
// one day the original key and certificate will have expired. Its indexes have this rule.
// flags are further flags of policy sign.
func (u *upgraded) renew(t *testing.T, then released, rule attest.IndexRule, flags ...string) {
	t.Helper()
	u.awaitCutOffBuilds(t, then)
	u.makeKey(t, "next")
	fingerprint := u.runProgram(t, "reprosign-signer", "certify", "--config", "signer/certify.toml",
		"--key", "next", "--user-id", "stable <stable@example.org>", "--out", "signer/next.asc")
	u.write(t, "signer/config.toml", fmt.Appendf(u.read(t, "signer/config.toml"),
		"[[certificate]]\nfile = %q\nkey = \"next\"\n", u.path("signer/next.asc")))
	u.signer.Kill(t) // it starts again with them

	p := u.nextPolicy(t, "policy-2.json", fingerprint)
	for i := range p.Suites[0].Indexes {
		p.Suites[0].Indexes[i].Rule = rule
	}
	u.submitPolicy(t, p, append(flags, "--previous", "policy-2.json", "--key", "ada/admin.pem", "--key", "grace/admin.pem")...)
}

// policyIn returns the signed policy in a file, and what it says.
func (u *upgraded) policyIn(t *testing.T, file string) (*attest.Envelope, policy.Policy) {
	t.Helper()
	e, err := attest.ParseEnvelope(bytes.TrimSpace(u.read(t, file)))
	testkit.Check(t, err)
	p, err := policy.Parse(e.Payload)
	testkit.Check(t, err)
	return e, p
}

// nextPolicy returns the policy that follows the one in a file. It is in force from
// now on, with the first suite alone, whose files another certificate signs.
func (u *upgraded) nextPolicy(t *testing.T, file, fingerprint string) policy.Policy {
	t.Helper()
	previous, p := u.policyIn(t, file)
	now := attest.At(time.Now())
	p.Serial, p.Previous, p.Issued, p.Expires = p.Serial+1, previous.Digest(), now, now.Add(60*24*time.Hour)
	for i := range p.Rebuilders {
		p.Rebuilders[i].ValidFrom, p.Rebuilders[i].ValidUntil = p.Issued, p.Expires
	}
	for i := range p.Archives {
		p.Archives[i].URLs = []string{"http://" + u.mapAddress(thenArchive)}
	}
	p.Suites, p.Publishers[0].Suites = p.Suites[:1], []string{p.Suites[0].Name}
	p.Suites[0].Certificates[0].Fingerprint = fingerprint
	return p
}

// submitPolicy signs a policy with these flags of policy sign, and submits it.
func (u *upgraded) submitPolicy(t *testing.T, p policy.Policy, flags ...string) {
	t.Helper()
	text, err := p.YAML()
	testkit.Check(t, err)
	u.write(t, "next-policy.yaml", text)
	u.reprosign(t, append([]string{"policy", "sign", "next-policy.yaml", "--out", "next-policy.json"}, flags...)...)
	u.reprosign(t, "submit", "--policy", "next-policy.json")
}

// next is one more release, of one file.
type next struct {
	id   attest.Digest
	file string
}

// submitNext submits one more release, with a claim.
func (u *upgraded) submitNext(t *testing.T, version int) next {
	t.Helper()
	n, content := next{file: fmt.Sprintf("next-%d.txt", version)}, fmt.Appendf(nil, "number %d of a later time", version)
	script := fmt.Appendf(nil, "printf '%s' >\"$REPROSIGN_OUT/%s\"\n", content, n.file)
	source := "shared/" + n.file + ".build"
	u.write(t, source, script)
	recipe, err := json.Marshal(attest.Recipe{
		Backend: "command", Parameters: map[string]string{"command": "run", "sha256": attest.SHA256(u.read(t, "commands/run")).String()},
		Sources: []attest.Source{{
			Name: "next.build", SHA256: attest.SHA256(script), Size: int64(len(script)), URLs: []string{"file://" + u.path(source)},
		}},
	})
	testkit.Check(t, err)
	// Outside the recipe's directory, the source keeps its file URL.
	recipeFile := filepath.Join(t.TempDir(), "next.json")
	testkit.Check(t, os.WriteFile(recipeFile, recipe, 0o644))
	u.write(t, n.file, content)
	n.id, err = attest.ParseDigest(u.reprosign(t, "submit", "--suite", "stable", "--source", "next", "--version", fmt.Sprint(version),
		"--arch", "amd64", "--recipe", recipeFile, "--claim", n.file))
	testkit.Check(t, err)
	return n
}

// wantSigned waits until a release is signed, and verifies its file.
func (u *upgraded) wantSigned(t *testing.T, n next) {
	t.Helper()
	u.reprosign(t, "wait", n.id.String(), "--timeout", testkit.Patience.String(), "--evidence", ".")
	u.reprosign(t, "verify", n.file, n.id.String()+".evidence.json")
}
