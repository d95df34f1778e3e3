//go:build e2e

package stops_test

import (
	"archive/tar"
	"bytes"
	"crypto/sha512"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

// kind is a kind of signature.
type kind struct {
	name    string
	family  string // the table's name for this group of kinds
	use     policy.Use
	derived attest.Derivation
	format  policy.IndexFormat
	// request creates a request under the policy in force. round is 0 at first, and 1 when
	// the request is repeated after an event.
	request func(s *fixture, round int) *job
}

// job is a request on its way to a signature.
type job struct {
	sha256   attest.Digest                  // the digest that an admin withdraws to stop the job
	path     string                         // of its evidence
	decide   func(bus.Signer) bus.SignReply // with the decision in Made
	sign     func(bus.Signer, evidence.Logged) bus.SignReply
	evidence func(policies []*attest.Envelope, decision evidence.Logged, signed bus.SignReply) []byte // nil if there is none yet
}

// kinds derives the kinds of signature from the product's own lists, so that the test
// notices a new kind that the table lacks.
func kinds(t *testing.T) []kind {
	t.Helper()
	byMethod := map[string][]kind{"Sign": {{name: "file", family: "release", use: policy.UseArtifacts, request: release}}}
	for _, d := range attest.Derivations() {
		value, _, err := d.Hash(bytes.NewReader(make([]byte, 32)), "file")
		testkit.Check(t, err)
		if attest.DetachedBinary.Signs(value.Name) || attest.Authenticode.Signs(value.Name) {
			byMethod["Sign"] = append(byMethod["Sign"], kind{name: string(d), family: "release", use: policy.UseArtifacts, derived: d, request: release})
		}
	}
	for _, f := range indexformat.All() {
		byMethod["SignIndex"] = append(byMethod["SignIndex"], kind{name: string(f.Name), family: "index", use: policy.UseIndex, format: f.Name, request: index})
	}
	for _, k := range attest.ApprovedKinds() {
		byMethod["SignApproved"] = append(byMethod["SignApproved"], kind{name: "approved " + string(k), family: "approval", use: policy.UseApproved, request: approval(k)})
	}
	for method := range reflect.TypeFor[bus.Signer]().Methods() {
		if strings.HasPrefix(method.Name, "Sign") && byMethod[method.Name] == nil {
			t.Fatalf("the signer's method %s has no kind here", method.Name)
		}
	}
	return slices.Concat(byMethod["Sign"], byMethod["SignIndex"], byMethod["SignApproved"])
}

// release returns a job for a release that is built from a tag that was signed by approval.
// Round 1 has the same files from another commit.
func release(s *fixture, round int) *job {
	from := evidencetest.Git()
	from.Tag = evidencetest.TagName
	from.Commit = strings.Repeat(strconv.Itoa(round+1), 40)
	if round == 0 {
		s.tag = s.NewApprovedTag()
		s.tag.SetTag(from.Commit)
		s.served.SignApproved(s.t, s.tag)
	}
	draft := *s.World // a copy, because Release logs a decision of its own
	draft.Log = &evidencetest.Log{Key: s.Log.Key}
	draft.Options.Recipe = evidencetest.GitRecipe(from)
	r := draft.Release(s.t, 1)
	s.Log.Now = evidencetest.Opened
	opened := s.Log.Prove(s.t, s.Log.Append(s.t, r.Opening, s.Coordinator.VerifierKey, r.Request))
	s.Log.Now = s.clock
	name := r.Artifacts[slices.IndexFunc(r.Artifacts, func(a attest.Artifact) bool { _, d := attest.SplitDerived(a.Name); return d == s.kind.derived })].Name
	certificate := s.certificate()
	return &job{
		sha256: r.Artifacts[0].SHA256, path: monitortest.EvidencePath(r.ID),
		decide: func(signer bus.Signer) bus.SignReply {
			c := bus.DecideCase{Opening: r.Opening, Request: r.Request, Claim: r.Claim, Votes: r.Votes, Artifacts: r.Artifacts}
			result := signer.Decide(s.t.Context(), bus.DecideRequest{Cases: []bus.DecideCase{c}}).Results[0]
			return bus.SignReply{Made: result.Decision, Error: result.Error}
		},
		sign: func(signer bus.Signer, d evidence.Logged) bus.SignReply {
			return signer.Sign(s.t.Context(), bus.SignRequest{
				Decision: d.Envelope, Opening: r.Opening, Request: r.Request, Claim: r.Claim, Votes: r.Votes, Artifacts: r.Artifacts, States: r.States,
				Certificate: certificate, Only: []string{name}, Proof: busProof(d.Proof), OpeningProof: busProof(opened),
			})
		},
		evidence: func(policies []*attest.Envelope, d evidence.Logged, signed bus.SignReply) []byte {
			p := evidence.Parts{Policies: policies, Request: r.Request, Opening: r.Opening, OpeningProof: opened, Claim: r.Claim, Votes: r.Votes, Artifacts: r.Artifacts, Decision: d}
			for _, signature := range signed.Signatures {
				p.Signatures = []evidence.Signature{{Artifact: name, Certificate: certificate, Kind: attest.SignatureKindOf(certificate), Signature: signature}}
				p.Earlier = s.namedDecision(signature, d.Proof.Index)
				if !attest.IsX509(certificate) {
					p.Certificates = []*openpgp.Certificate{testkit.Must(openpgp.ParseCertificate(signed.Certificate))}
				}
			}
			return testkit.Must(testkit.Must(evidence.Build(p)).Encode())
		},
	}
}

// namedDecision returns the decision that signature names, if its log index is less than
// before.
func (s *fixture) namedDecision(signature []byte, before int64) []evidence.Logged {
	for _, e := range s.Log.Entries[:before] {
		if bytes.Contains(signature, []byte(e.Envelope.Digest().String())) {
			return []evidence.Logged{{Envelope: e.Envelope, Proof: s.Log.Prove(s.t, e.Index)}}
		}
	}
	return nil
}

func busProof(p translog.Proof) bus.LogProof {
	out := bus.LogProof{Index: p.Index, Checkpoint: p.Checkpoint}
	for _, h := range p.Hashes {
		out.Hashes = append(out.Hashes, attest.Digest(h))
	}
	return out
}

// index returns a job for an index that lists one package, which the admins have exempted.
func index(s *fixture, round int) *job {
	p := evidencetest.Package{Name: "old", Version: "1-1", Content: "not rebuilt"}
	if s.kind.format == policy.IndexRPM {
		p.Content = string(repotest.SignAsOther(s.t, rpmtest.Pack(rpmtest.Package{Name: p.Name, Version: p.Version})))
	}
	at, sha256 := s.clock-60+attest.Time(round), attest.SHA256([]byte(p.Content))
	s.Log.Record(s.t, attest.RecordApproval, s.Coordinator, evidencetest.Exempt(s.t, s.Admins, at, at+30*day, sha256))
	content, others := writeIndex(s, at, p)
	for _, other := range others {
		s.files[attest.SHA256(other)] = other
	}
	file := attest.IndexFile{SHA256: attest.SHA256(content), SHA512: sha512.Sum512(content), Size: int64(len(content))}
	s.files[file.SHA256] = content
	request := testkit.Must(attest.IndexRequest{Publisher: s.Publisher.Name(), Suite: evidencetest.Suite, Index: evidencetest.IndexName, File: file}.Seal(s.Publisher))
	return &job{
		sha256: sha256, path: "api/v1/indexes/" + request.Digest().String() + "/evidence",
		decide: func(signer bus.Signer) bus.SignReply {
			reply := signer.DecideIndex(s.t.Context(), request)
			if reply.Error != nil {
				return reply
			}
			reply.Made = reply.Index.Decision
			if reply.Made == nil {
				reply.Error = bus.Errorf(bus.KindDenied, "%v", reply.Index.Verdict.Problems)
			}
			return reply
		},
		sign: func(signer bus.Signer, d evidence.Logged) bus.SignReply {
			return signer.SignIndex(s.t.Context(), request, d.Envelope.Digest())
		},
		evidence: func(policies []*attest.Envelope, d evidence.Logged, signed bus.SignReply) []byte {
			if signed.Made == nil {
				return nil
			}
			parts := evidence.IndexParts{Request: request, Policies: policies, Decision: d, Certificate: testkit.Must(openpgp.ParseCertificate(signed.Certificate))}
			for i, kind := range testkit.Must(indexformat.Lookup(s.kind.format)).Kinds() {
				parts.Signatures = append(parts.Signatures, evidence.IndexSignature{Kind: kind, Signature: signed.Signatures[i]})
			}
			return testkit.Must(testkit.Must(evidence.BuildIndex(parts)).Encode())
		},
	}
}

// writeIndex returns an index of one package, and the other files that the signer reads.
func writeIndex(s *fixture, at attest.Time, p evidencetest.Package) ([]byte, map[string][]byte) {
	if s.kind.format == policy.IndexRPM {
		return repotest.NewIndex(at.Time(), []byte(p.Content)).Files()
	}
	if s.kind.format == policy.IndexPacman {
		return database(s.t, at, p), nil
	}
	text, list := evidencetest.Repository(at, p)
	return []byte(text), map[string][]byte{"Packages": []byte(list)}
}

func database(t *testing.T, at attest.Time, p evidencetest.Package) []byte {
	t.Helper()
	desc := fmt.Sprintf("%%FILENAME%%\n%[1]s-%[2]s-any.pkg.tar.zst\n\n%%NAME%%\n%[1]s\n\n%%VERSION%%\n%[2]s\n\n%%CSIZE%%\n%[3]d\n\n%%SHA256SUM%%\n%[4]s\n\n%%ARCH%%\nany\n\n",
		p.Name, p.Version, len(p.Content), attest.SHA256([]byte(p.Content)))
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	testkit.Check(t, w.WriteHeader(&tar.Header{Name: p.Name + "-" + p.Version + "/desc", Size: int64(len(desc)), ModTime: at.Time(), Format: tar.FormatUSTAR}))
	testkit.Must(io.WriteString(w, desc))
	testkit.Check(t, w.Close())
	return out.Bytes()
}

// approval returns a function that creates jobs for approvals of kind k, signed by two of
// three approvers. Each round has different bytes.
func approval(k attest.ApprovedKind) func(*fixture, int) *job {
	return func(s *fixture, round int) *job {
		x := s.NewApprovedTag()
		var state attest.State
		var err error
		switch k {
		case attest.ApprovedTag:
			err = x.Approval.SetTag(evidencetest.Source, strings.Replace(x.Approval.Text, evidencetest.TagName, "v"+strconv.Itoa(round), 1))
		case attest.ApprovedFile:
			x = s.NewApprovedFile()
			x.SetFile(fmt.Appendf(nil, "image %d", round))
			_, state, err = attest.HashArtifact(bytes.NewReader(x.Content), x.Approval.Name, "file")
		default:
			err = fmt.Errorf("no approval of kind %s is made here", k)
		}
		testkit.Check(s.t, err)
		x.SealedApproval = x.Approve(s.t)
		return &job{
			sha256: x.Approval.SHA256, path: monitortest.ApprovedEvidencePath(x),
			decide: func(signer bus.Signer) bus.SignReply {
				reply := signer.DecideApproved(s.t.Context(), x.SealedApproval, state)
				if reply.Error == nil {
					reply.Made = reply.Approved.Decision
				}
				return reply
			},
			sign: func(signer bus.Signer, d evidence.Logged) bus.SignReply {
				return signer.SignApproved(s.t.Context(), d.Envelope, state)
			},
			evidence: func(policies []*attest.Envelope, d evidence.Logged, signed bus.SignReply) []byte {
				if signed.Made == nil {
					return nil
				}
				return testkit.Must(testkit.Must(evidence.BuildApproved(evidence.ApprovedParts{
					Policies: policies, Decision: d, Certificate: testkit.Must(openpgp.ParseCertificate(signed.Certificate)), Signature: signed.Signatures[0],
				})).Encode())
			},
		}
	}
}
