package verify_test

import (
	"bytes"
	"maps"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnApprovedFileOfADirectoryNeedsConsentSignatureAndEvidence(t *testing.T) {
	t.Parallel()
	const image, asc, bundle = "image.iso", "image.iso.asc", "image.iso.evidence.json"
	w := evidencetest.New(t, evidencetest.Options{Approvals: true, Artifacts: 1})
	r, x, tag := w.Release(t, 1), w.NewApprovedFile().Sign(t), w.NewApprovedTag().Sign(t)
	signed := map[string][]byte{image: x.Content, asc: openpgp.Armor(x.Signature), bundle: encoded(t, x.Bundle(t))}
	deb, fix := r.Artifacts[0].Name, w.NewApprovedFile()
	fix.Approval.Name = deb
	replaced := map[string][]byte{deb: fix.Content, deb + ".asc": openpgp.Armor(fix.Sign(t).Signature), deb + ".evidence.json": encoded(t, fix.Bundle(t))}
	for what, c := range map[string]struct {
		changes  map[string][]byte
		refuse   bool
		expected verify.Expected
		failing  map[string]string
	}{
		"accepted":               {changes: map[string][]byte{image + ".sig": x.Signature}},
		"not accepted":           {refuse: true, failing: map[string]string{image: "approved by 2 of 3, not rebuilt"}},
		"other bytes":            {changes: map[string][]byte{image: bytes.ToUpper(x.Content)}, failing: map[string]string{image: "the approval of"}},
		"no signature":           {changes: map[string][]byte{asc: nil}, failing: map[string]string{image: "is missing"}},
		"another signature":      {changes: map[string][]byte{asc: openpgp.Armor(tag.Signature)}, failing: map[string]string{asc: "differs from the signature"}},
		"another binary one":     {changes: map[string][]byte{image + ".sig": tag.Signature}, failing: map[string]string{image + ".sig": "differs from the signature"}},
		"no file":                {changes: map[string][]byte{image: nil, asc: nil}, failing: map[string]string{bundle: "no such file"}},
		"the evidence of a tag":  {changes: map[string][]byte{"v1.2.evidence.json": encoded(t, tag.Bundle(t))}, failing: map[string]string{"v1.2.evidence.json": "not of a file"}},
		"an expected version":    {expected: verify.Expected{Version: evidencetest.Version}, failing: map[string]string{image: "no version"}},
		"an expected source":     {expected: verify.Expected{Source: evidencetest.Source}, failing: map[string]string{image: "no source"}},
		"in place of a package":  {changes: replaced, refuse: true, failing: map[string]string{image: "not rebuilt", deb: "not rebuilt", "r.evidence.json": "no file of that release"}},
		"another expected suite": {expected: verify.Expected{Suite: "x"}, failing: map[string]string{image: "approved for suite", deb: "suite", "r.evidence.json": "suite"}},
		"another name": {
			changes: map[string][]byte{"b.iso": signed[image], "b.iso.asc": signed[asc], "b.iso.evidence.json": signed[bundle]},
			failing: map[string]string{"b.iso": "for the name"},
		},
	} {
		files := maps.Clone(signed)
		maps.Copy(files, c.changes)
		g, err := verify.Directory(dist(t, r, files), evidence.Trust{Policy: w.Envelope}, c.expected, verify.Approvals{Accept: !c.refuse})
		testkit.Check(t, err)
		t.Run(what, func(t *testing.T) { expectFailing(t, g, c.failing) })
	}
}
