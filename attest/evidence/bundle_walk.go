package evidence

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/canonical"
)

// walk reads or writes the members of a bundle with package canonical, depending on the
// direction of w. Each call handles a value and the fixed JSON text before it.
//
// [Parse] uses walk. The other kinds of evidence are parsed through their struct tags, but
// release bundles need this faster parser, because a user's machine reads hundreds of them
// before an upgrade.
func (b *Bundle) walk(w *canonical.Walk) {
	w.Text(`{"artifacts":`)
	b.Artifacts.Walk(w)
	canonical.List(w, `,"certificates":`, &b.Certificates, func(c *[]byte) { w.Base64("", c) })
	// An optional member is omitted if it is nil. Has does not accept "null" in its place.
	if w.Has(`,"claim":`, "null", b.Claim != nil) {
		walkClaim(w, canonical.Present(w, &b.Claim))
	}
	w.Text(`,"decision":`)
	canonical.Present(w, &b.Decision).walk(w)
	canonical.List(w, `,"earlier":`, &b.Earlier, func(s **Sigstore) { canonical.Present(w, s).walk(w) })
	canonical.Word(w, `,"mediaType":`, &b.MediaType)
	walkEnvelope(w, `,"opening":`, &b.Opening)
	canonical.Word(w, `,"openingLogProof":`, &b.OpeningProof)
	walkEnvelopes(w, `,"policies":`, &b.Policies)
	if w.Has(`,"proof":`, "null", b.Proof != nil) {
		canonical.Present(w, &b.Proof).walk(w)
	}
	walkEnvelope(w, `,"request":`, &b.Request)
	canonical.List(w, `,"signatures":`, &b.Signatures, func(s *Signature) {
		canonical.Word(w, `{"artifact":`, &s.Artifact)
		canonical.Word(w, `,"certificate":`, &s.Certificate)
		canonical.Word(w, `,"kind":`, &s.Kind)
		w.Base64(`,"signature":`, &s.Signature)
		w.Text(`}`)
	})
	walkEnvelopes(w, `,"votes":`, &b.Votes)
	w.Text(`}`)
}

func (p *Proof) walk(w *canonical.Walk) {
	canonical.List(w, `{"inclusions":`, &p.Inclusions, func(in *Inclusion) {
		canonical.Word(w, `{"decision":`, &in.Decision)
		canonical.Word(w, `,"end":`, &in.End)
		w.Text(`}`)
	})
	walkEnvelopes(w, `,"policies":`, &p.Policies)
	walkEnvelope(w, `,"record":`, &p.Record)
	w.Text(`}`)
}

func (s *Sigstore) walk(w *canonical.Walk) {
	walkEnvelope(w, `{"dsseEnvelope":`, &s.Envelope)
	canonical.Word(w, `,"mediaType":`, &s.MediaType)
	w.Base64(`,"verificationMaterial":{"publicKey":{"hint":`, &s.Material.PublicKey.Hint)
	canonical.List(w, `},"tlogEntries":`, &s.Material.Entries, func(e *sigstoreEntry) {
		p := &e.InclusionProof
		w.Base64(`{"canonicalizedBody":`, &e.CanonicalizedBody)
		canonical.Word(w, `,"inclusionProof":{"checkpoint":{"envelope":`, &p.Checkpoint.Envelope)
		canonical.List(w, `},"hashes":`, &p.Hashes, func(h *[]byte) { w.Base64("", h) })
		// Sigstore writes numbers as strings, so the fixed texts around them include the
		// quotes.
		canonical.Number(w, `,"logIndex":"`, &p.LogIndex)
		w.Base64(`","rootHash":`, &p.RootHash)
		canonical.Number(w, `,"treeSize":"`, &p.TreeSize)
		canonical.Word(w, `"},"integratedTime":`, &e.IntegratedTime)
		canonical.Word(w, `,"kindVersion":{"kind":`, &e.KindVersion.Kind)
		canonical.Word(w, `,"version":`, &e.KindVersion.Version)
		w.Base64(`},"logId":{"keyId":`, &e.LogID.KeyID)
		canonical.Number(w, `},"logIndex":"`, &e.LogIndex)
		w.Text(`"}`)
	})
	w.Text(`}}`)
}

func walkClaim(w *canonical.Walk, c *attest.Claim) {
	w.Text(`{`)
	if w.Has(`"files":`, "null", c.Files != nil) {
		canonical.Present(w, &c.Files).Walk(w)
		w.Text(`,`)
	}
	w.Hex(`"salt":`, c.Salt[:])
	w.Hex(`,"set":`, c.Set[:])
	w.Text(`}`)
}

func walkEnvelope(w *canonical.Walk, before string, e **attest.Envelope) {
	w.Text(before)
	canonical.Present(w, e).Walk(w)
}

func walkEnvelopes(w *canonical.Walk, before string, list *[]*attest.Envelope) {
	canonical.List(w, before, list, func(e **attest.Envelope) { walkEnvelope(w, "", e) })
}
