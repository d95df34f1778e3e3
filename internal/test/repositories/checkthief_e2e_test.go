//go:build e2e

package repositories_test

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha512"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// thief writes the files of a served repository, honest or forged. It models an attacker
// who has the OpenPGP keys, and the keys of signer, coordinator, log and publisher. So its
// evidence for an index is valid, and its evidence for a package lacks only the votes.
type thief struct {
	*history

	t        *testing.T
	www      harness.Workspace
	source   source             // as users add it
	policies []*attest.Envelope // in its evidence, which is decided under the last
	log      evidencetest.Log
	date     attest.Time // of its last Release file
	codename string      // in its Release files, if the source has another name for the suite
	filler   string      // entries with which its list or database begins
}

// newThief returns a thief that writes the apt suite or pacman database name, in the
// directory dir of s.
func (h *history) newThief(t *testing.T, s *fileServer, dir, name string, key repositoryKey) *thief {
	t.Helper()
	return &thief{
		history:  h,
		t:        t,
		www:      harness.Workspace{Dir: filepath.Join(s.dir, dir)},
		source:   source{name: name, url: s.URL + "/" + dir, key: key, signed: signedIndex},
		policies: []*attest.Envelope{h.Pinned, h.Envelope},
		log:      evidencetest.Log{Key: h.Log.Key},
	}
}

// serve replaces the repository with a copy of the honest stage s.
func (x *thief) serve(s stage) {
	testkit.Check(x.t, os.RemoveAll(x.www.Dir))
	testkit.Check(x.t, os.CopyFS(x.www.Dir, os.DirFS(x.in(string(s)))))
}

// serveRenamed is serve, with a copy of the index under the name of the thief's source.
func (x *thief) serveRenamed(s stage) {
	x.serve(s)
	honest := x.indexName()
	if x.tool.format == policy.IndexApt {
		x.www.Run(x.t, 0, "cp", "-R", "dists/"+honest, "dists/"+x.source.name)
		return
	}
	x.www.Run(x.t, 0, "cp", honest+".db", x.indexPath())
	x.www.Run(x.t, 0, "cp", honest+".db.sig", x.indexPath()+".sig")
}

// removeSignature leaves a database unsigned.
func (x *thief) removeSignature() {
	testkit.Check(x.t, os.Remove(filepath.Join(x.www.Dir, x.indexPath()+".sig")))
}

// entry describes how an index lists a file.
type entry struct {
	file          *packageFile
	name, version string
	suggests      string // a relation that pacman 7 does not compare with the file
}

func truthful(f *packageFile) entry { return entry{file: f, name: f.name, version: f.version()} }

func evidencePath(file attest.Digest) string {
	return evidencelayout.EvidencePath(evidencetest.Suite, file)
}

func (x *thief) put(name string, content interface{ Encode() ([]byte, error) }) {
	x.www.Write(x.t, name, string(testkit.Must(content.Encode())))
}

func (x *thief) policy() *policy.Version {
	return testkit.Must(policy.Pin(x.policies[len(x.policies)-1])).Newest()
}

// usePolicies serves policies as the trust file. From now on, the thief's decisions use the
// last of them.
func (x *thief) usePolicies(policies ...*attest.Envelope) {
	x.policies = policies
	last := len(policies) - 1
	x.put(evidencelayout.TrustPath(evidencetest.Suite), evidence.Trust{Policy: policies[last], History: policies[:last]})
}

// ownPolicy returns a successor of the policies in after, in which the admins and
// rebuilders have the thief's keys. It also returns these rebuilder keys.
func (x *thief) ownPolicy(after ...*attest.Envelope) (sealed *attest.Envelope, rebuilders []attest.SigningKey) {
	p := testkit.Must(policy.Parse(x.Envelope.Payload))
	p.Serial = uint64(len(after) + 1)
	p.Previous = attest.Digest{}
	if len(after) > 0 {
		p.Previous = after[len(after)-1].Digest()
	}
	var own evidencetest.World
	for i, admin := range x.Admins {
		own.Admins = append(own.Admins, evidencetest.Ed25519Key(x.t, "thief", admin.Name()))
		p.Admins.Keys[i] = own.Admins[i].VerifierKey
	}
	rebuilders = replaceRebuilderKeys(x.t, &p, "thief")
	return own.Seal(x.t, p), rebuilders
}

// serveApproval replaces the repository's notices with a single approval.
func (x *thief) serveApproval(approval *attest.Envelope) {
	x.put(evidencelayout.NoticesPath(evidencetest.Suite), evidencelayout.Notices{Approvals: []*attest.Envelope{approval}})
}

// logged appends decision to the thief's log, and returns its Sigstore bundle.
func (x *thief) logged(decision *attest.Envelope) *evidence.Sigstore {
	proof := x.log.Prove(x.t, x.log.Append(x.t, decision, x.Signer.VerifierKey))
	return testkit.Must(evidence.NewSigstore(decision, x.Signer.VerifierKey, x.log.Key.VerifierKey, proof))
}

// list serves a signed index of entries, with their files. It returns the path of the index's evidence.
func (x *thief) list(entries ...entry) string { return x.signWithEvidence(x.writeIndex(entries)) }

// offer serves an index that lists f and the genuine package world, and returns the entry
// of f.
func (x *thief) offer(f *packageFile) entry {
	x.list(truthful(f), truthful(x.world))
	return truthful(f)
}

// listByHand is like list, but simulates an attacker who has only the OpenPGP key, so the
// index has no evidence.
func (x *thief) listByHand(entries ...entry) { x.signByHand(x.writeIndex(entries), asGPG) }

// writeIndex writes the files of some entries, and returns their index.
func (x *thief) writeIndex(entries []entry) []byte {
	if x.tool.format == policy.IndexApt {
		return x.writeRelease(entries)
	}
	return x.writeDatabase(entries)
}

// indexPath returns the path of the Release file or the database.
func (x *thief) indexPath() string {
	if x.tool.format == policy.IndexApt {
		return path.Join("dists", x.source.name, "Release")
	}
	return x.source.name + ".db"
}

// nextDate returns a date for a Release file that is later than all earlier ones. Otherwise
// apt would keep its stored copy.
func (x *thief) nextDate() attest.Time {
	x.date = max(attest.At(time.Now())+1, x.date) + 1
	return x.date
}

// signWithEvidence serves an index as the signer would, with the key of the thief's source. It returns the
// path of the evidence.
func (x *thief) signWithEvidence(index []byte) string {
	now := attest.At(time.Now())
	name := x.indexPath()
	x.www.Write(x.t, name, string(index))

	p := x.policy()
	file := attest.IndexFile{SHA256: attest.SHA256(index), SHA512: sha512.Sum512(index), Size: int64(len(index))}
	request := testkit.Must(attest.IndexRequest{Publisher: x.Publisher.Name(), Suite: evidencetest.Suite, Index: evidencetest.IndexName, File: file}.Seal(x.Publisher))
	decision := testkit.Must(attest.IndexDecision{
		Signer: x.Signer.Name(), Request: request.Digest(), Policy: p.Digest, PolicySerial: p.Serial, Suite: evidencetest.Suite, Index: evidencetest.IndexName,
		File: file, Rule: p.Suites[0].Indexes[0].Rule, Decided: now, Date: x.date, Counts: attest.Counts{Packages: 1, Covered: 1},
	}.Seal(x.Signer))
	bundle := &evidence.IndexBundle{
		MediaType: evidence.IndexMediaType, Policies: x.policies, Request: request, Decision: x.logged(decision), Certificate: x.source.key.Binary(),
	}
	options := openpgp.Options{Created: now.Time(), Notations: evidence.Notations(p.Log.Origin, decision.Digest(), attest.GroundCoverage, file.SHA512)}
	format := testkit.Must(indexformat.Lookup(x.tool.format))
	for i, s := range format.Signatures {
		packet := testkit.Must(s.Sign(x.source.key.Certificate, x.source.key.private, index, options))
		x.www.Write(x.t, s.Path(name), string(testkit.Must(s.Encode(index, packet))))
		bundle.Signatures = append(bundle.Signatures, evidence.IndexSignature{Kind: format.Kinds()[i], Signature: packet})
	}
	x.put(evidencePath(file.SHA256), bundle)
	return evidencePath(file.SHA256)
}

// writeRelease writes the pool and the list for apt, and returns the Release file.
func (x *thief) writeRelease(entries []entry) []byte {
	var packages []evidencetest.Package
	for _, e := range entries {
		p := evidencetest.Package{Name: e.name, Version: e.version, File: e.file.path, Content: string(x.read(e.file.path))}
		if e.suggests != "" {
			p.Fields = "Suggests: " + e.suggests + "\n"
		}
		x.www.Write(x.t, path.Join("pool", p.File), p.Content)
		packages = append(packages, p)
	}
	packages[0].Fields = x.filler + packages[0].Fields
	_, list := evidencetest.Repository(x.date, packages...)
	return x.writeList(list)
}

// writeList writes any text as the list for apt, and returns the Release file.
func (x *thief) writeList(list string) []byte {
	const name = "main/binary-amd64/Packages"
	x.www.Write(x.t, path.Join("dists", x.source.name, name), list)
	digests := fmt.Sprintf("SHA256:\n %v %d %s\n", attest.SHA256([]byte(list)), len(list), name)
	origin := paragraph([]field{{"Origin", evidencetest.Origin}}) // apt refuses an index whose Origin has changed
	return []byte(origin + x.releaseHead(cmp.Or(x.codename, x.source.name), "amd64") + digests)
}

// releaseHead returns the fields of a new Release file, without the digests.
func (x *thief) releaseHead(suite, architectures string) string {
	return paragraph([]field{
		{"Suite", suite},
		{"Codename", suite},
		{"Date", x.nextDate().Time().UTC().Format(time.RFC1123)},
		{"Components", "main"},
		{"Architectures", architectures},
	})
}

// writeDatabase writes the packages for pacman, and returns the database.
func (x *thief) writeDatabase(entries []entry) []byte {
	var database bytes.Buffer
	packed := gzip.NewWriter(&database)
	testkit.Must(packed.Write([]byte(x.filler)))
	archive := tar.NewWriter(packed)
	for _, e := range entries {
		content := x.read(e.file.path)
		x.www.Write(x.t, e.file.path, string(content))
		desc := fmt.Appendf(nil, "%%FILENAME%%\n%s\n\n%%NAME%%\n%s\n\n%%BASE%%\n%[2]s\n\n%%VERSION%%\n%s\n\n%%CSIZE%%\n%d\n\n%%ISIZE%%\n1\n\n%%SHA256SUM%%\n%v\n\n%%ARCH%%\nx86_64\n\n",
			e.file.path, e.name, e.version, len(content), attest.SHA256(content))
		if e.suggests != "" {
			desc = fmt.Appendf(desc, "%%OPTDEPENDS%%\n%s\n\n", e.suggests)
		}
		testkit.Check(x.t, archive.WriteHeader(&tar.Header{Name: e.name + "-" + e.version + "/desc", Mode: 0o644, Size: int64(len(desc))}))
		testkit.Must(archive.Write(desc))
	}
	testkit.Check(x.t, archive.Close(), packed.Close())
	return database.Bytes()
}

// decide serves evidence that a file was rebuilt for a suite, with one vote of each key.
func (x *thief) decide(f *packageFile, suite string, voters ...attest.SigningKey) {
	p := x.policy()
	now := attest.At(time.Now())
	request, built := x.build(f)
	request.Suite = suite
	b := &evidence.Bundle{
		MediaType: evidence.MediaType, Policies: x.policies, Request: testkit.Must(request.Seal(x.Publisher)), Artifacts: built.Artifacts,
		Certificates: [][]byte{x.Certificate.Binary()},
	}
	b.Opening = testkit.Must(attest.Opening{
		Coordinator: x.Coordinator.Name(), Request: b.Request.Digest(), Policy: p.Digest, PolicySerial: p.Serial,
		Attempt: 1, Nonce: x.digest(f), Opened: now, Deadline: now.Add(p.Suites[0].Deadline.Duration()),
	}.Seal(x.Coordinator))
	b.OpeningProof = string(x.log.Prove(x.t, x.log.Append(x.t, b.Opening, x.Coordinator.VerifierKey)).MarshalTLogProof())

	d := attest.Decision{
		Signer: x.Signer.Name(), Release: b.Opening.Digest(), Request: b.Request.Digest(), Policy: p.Digest, PolicySerial: p.Serial,
		Decided: now, Ground: attest.GroundQuorum, Set: testkit.Must(built.Artifacts.SetDigest()), Artifacts: attest.AgreedOf(built.Artifacts),
		Threshold: min(len(voters), p.Suites[0].Threshold), Operators: len(x.Rebuilders), Blind: true,
	}
	votes := map[attest.Digest]*attest.Envelope{}
	for _, key := range voters {
		vote := x.Statement(x.t, d.Release, key, built).Envelope
		votes[vote.Digest()] = vote
		d.Votes = append(d.Votes, vote.Digest())
	}
	attest.SortDigests(d.Votes)
	for _, digest := range d.Votes {
		b.Votes = append(b.Votes, votes[digest])
	}
	decision := testkit.Must(d.Seal(x.Signer))
	b.Decision = x.logged(decision)

	options := openpgp.Options{Created: now.Time(), Notations: evidence.Notations(p.Log.Origin, decision.Digest(), d.Ground, built.Artifacts[0].SHA512)}
	b.Signatures = []evidence.Signature{{
		Artifact: f.path, Certificate: x.Certificate.Fingerprint(), Kind: attest.DetachedBinary,
		Signature: testkit.Must(openpgp.SignBytes(x.Certificate, x.Device.Private, x.read(f.path), options)),
	}}
	x.put(evidencePath(x.digest(f)), b)
}
