package lostnames

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// InEvidence returns the signed names in an evidence file, so that they stay reserved after
// a restore has lost their log entries. They are the names of a release's files, of an
// approved tag, or of the packages in the index beside the file. The served copy of an
// index's evidence (see [IsServedEvidence]) yields none.
//
// A signer of one of the policies must have signed the decision. InEvidence does not verify
// the rest of the evidence, because the decision's own policy may be lost too. This is
// safe, because a lost name can only forbid a signature, and never permits one.
func InEvidence(file string, policies []*policy.Version) ([]Name, error) {
	data, err := userfile.ReadSaved(file, evidence.MaxBundle)
	if err != nil {
		return nil, err
	}
	data = bytes.TrimSpace(data)
	switch {
	case evidence.IsIndex(data) && IsServedEvidence(file):
		return nil, nil // a repository has the same evidence beside the index
	case evidence.IsIndex(data):
		return namesInIndex(data, policies, strings.TrimSuffix(file, indexformat.EvidenceEnding))
	case evidence.IsApproved(data):
		return namesInApproved(data, policies)
	default:
		return namesInRelease(data, policies)
	}
}

// parseOwnDecision parses a decision that a signer of one of the policies has signed.
func parseOwnDecision[D any](logged *evidence.Sigstore, policies []*policy.Version, parse func([]byte) (D, error)) (none D, _ error) {
	hasSigned := func(s policy.Party) bool { return logged.Envelope != nil && logged.Envelope.Verify(s.Key) == nil }
	for _, v := range slices.Backward(policies) {
		if slices.ContainsFunc(v.Signers, hasSigned) {
			return parse(logged.Envelope.Payload)
		}
	}
	return none, errors.New("no signer of this installation has signed its decision; if the signer has got a new key since the backup, add --trust")
}

func namesInRelease(data []byte, policies []*policy.Version) (names []Name, _ error) {
	b, err := evidence.Parse(data)
	if err != nil {
		return nil, err
	}
	d, err := parseOwnDecision(b.Decision, policies, attest.ParseDecision)
	if err != nil {
		return nil, err
	}
	if b.Request.Digest() != d.Request {
		return nil, errors.New("its decision is about another request")
	}
	request, err := attest.ParseRequest(b.Request.Payload)
	if err != nil {
		return nil, err
	}
	for _, a := range d.Artifacts {
		names = append(names, Name{Suite: request.Suite, Source: request.Source, Version: request.Version, Name: a.Name, SHA256: a.SHA256})
	}
	return names, nil
}

func namesInApproved(data []byte, policies []*policy.Version) ([]Name, error) {
	b, err := evidence.ParseApproved(data)
	if err != nil {
		return nil, err
	}
	d, err := parseOwnDecision(b.Decision, policies, attest.ParseApprovedDecision)
	if err != nil {
		return nil, err
	}
	return OfApproval(d.Approved()), nil
}

func namesInIndex(data []byte, policies []*policy.Version, indexFile string) (names []Name, _ error) {
	b, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, err
	}
	d, err := parseOwnDecision(b.Decision, policies, attest.ParseIndexDecision)
	if err != nil {
		return nil, err
	}
	rules, err := indexRules(b, d)
	if err != nil {
		return nil, err
	}
	index, err := readIndex(indexFile, rules, d)
	if err != nil {
		return nil, fmt.Errorf("the names are in its index, so name the published repository: %w", err)
	}
	open := func(list repoindex.File) (io.ReadCloser, error) {
		f, err := os.DirFS(filepath.Dir(indexFile)).Open(list.Name)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: %w", repoindex.ErrMissing, err)
		}
		return f, err
	}
	// The index may also list packages of the suites in rules.Also, and does not record in
	// which suite a package was decided. So reserve the name in each of these suites.
	suites := append([]string{d.Suite}, rules.Also...)
	err = index.Read(open, rules.MayMiss, func(e repoindex.Entry) error {
		for _, suite := range suites {
			names = append(names, Name{Suite: suite, Name: path.Base(e.File), SHA256: e.SHA256})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

// indexRules returns the rules of an index in the policy that its decision names.
func indexRules(b *evidence.IndexBundle, d attest.IndexDecision) (*policy.Index, error) {
	decisionPolicy := b.Policies[len(b.Policies)-1]
	if decisionPolicy.Digest() != d.Policy {
		return nil, errors.New("its decision is under another policy")
	}
	p, err := policy.Parse(decisionPolicy.Payload)
	if err != nil {
		return nil, err
	}
	suite, err := p.Suite(d.Suite)
	if err != nil {
		return nil, err
	}
	return suite.Index(d.Index)
}

// readIndex reads the index file that a decision is about. It refuses a file with another digest.
func readIndex(file string, rules *policy.Index, d attest.IndexDecision) (*indexfile.Index, error) {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return nil, err
	}
	data, err := userfile.ReadFile(file, attest.MaxIndex)
	if err != nil {
		return nil, err
	}
	content, _, err := format.Unwrap(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if attest.SHA256(content) != d.File.SHA256 {
		return nil, fmt.Errorf("%s is another index", file)
	}
	return indexfile.Parse(format, content)
}
