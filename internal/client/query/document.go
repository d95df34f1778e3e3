package query

import (
	"bytes"
	"cmp"
	"io"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// document is a file that reprosign wrote and that refers to a release, an index or an
// approval, such as evidence or a signature. A user can pass such a file to a command in
// place of an id. Nothing in it is verified.
type document struct {
	kind string        // for people, such as "a signature"
	id   attest.Digest // the id that the file refers to; zero if there is none
	item *bus.Item     // the release or approval, if the file alone identifies it; otherwise nil
}

const (
	// headSize is the number of bytes that suffice to distinguish JSON and signed texts
	// from other files.
	headSize = 64
	// maxSignatureFile has room for the signatures of several certificates.
	maxSignatureFile = 8 * openpgp.MaxSignature
)

// readDocument parses f as a [document], and returns nil if it is another kind of file. Of
// a large package or image, it reads only the start.
func readDocument(f io.ReaderAt) (*document, error) {
	head, err := io.ReadAll(io.NewSectionReader(f, 0, headSize))
	if err != nil {
		return nil, err
	}
	head = bytes.TrimSpace(savedtext.Decode(head))
	limit := int64(evidence.MaxBundle)
	var parse func([]byte) *document
	switch {
	case bytes.HasPrefix(head, []byte("{")):
		parse = parseJSON
	// The prefixes are those of an armored signature or signed message, and of a Git tag
	// object.
	case bytes.HasPrefix(head, []byte("-----BEGIN PGP SIGN")), bytes.HasPrefix(head, []byte("object ")):
		parse = parseArmored
	default:
		parse = parseSignature
		limit = maxSignatureFile
	}
	data, err := io.ReadAll(io.NewSectionReader(f, 0, limit))
	if err != nil {
		return nil, err
	}
	return parse(savedtext.Decode(data)), nil
}

// parseJSON reads evidence, a statement, a Sigstore bundle, or the output of a command.
func parseJSON(saved []byte) *document {
	data, _ := userfile.CanonicalJSON(saved) // after an error, all parsers below fail
	if f, err := evidencefile.Parse(data); err == nil {
		return documentOfEvidence(f)
	}
	// The file has one of reprosign's media types, but is not readable evidence, so it
	// yields no id.
	if bytes.Contains(saved, []byte(`"application/vnd.reprosign.`)) {
		return &document{kind: "a policy, a trust file or unreadable evidence"}
	}
	if e, err := attest.ParseEnvelope(data); err == nil {
		return documentOfStatement(e)
	}
	var other struct {
		Envelope *attest.Envelope `json:"dsseEnvelope"`
		Schema   string           `json:"schema"`
		Release  attest.Digest    `json:"release"`
		Approval attest.Digest    `json:"approval"`
		Request  attest.Digest    `json:"request"`
	}
	_ = json.Unmarshal(data, &other) // after an error, the unset fields match no case below
	switch {
	case other.Envelope != nil:
		return documentOfStatement(other.Envelope)
	case strings.HasPrefix(other.Schema, "reprosign"):
		return &document{kind: "output of reprosign", id: cmp.Or(other.Release, other.Approval, other.Request)}
	}
	return nil
}

func documentOfEvidence(f *evidencefile.File) *document {
	d := &document{kind: "evidence", id: f.Decision}
	switch {
	case f.Release != nil:
		d.item = &bus.Item{Kind: bus.ItemRelease, ID: f.Release.Opening.Digest()}
	case f.Approved != nil:
		if e, err := f.Approved.Approval(); err == nil {
			d.item = documentOfStatement(e).item
		}
	}
	return d
}

// documentOfStatement returns the document for a signed statement. For an approval it also
// builds the item, because the coordinator may not know the approval yet.
func documentOfStatement(e *attest.Envelope) *document {
	a, err := attest.ParseSigningApproval(e.Payload)
	if err != nil {
		return &document{kind: "a statement", id: e.Digest()}
	}
	return &document{kind: "an approval", id: e.Digest(), item: &bus.Item{
		Kind: bus.ItemApproval, ID: e.Digest(), File: a.SHA256, Title: a.Subject(), Suite: a.Suite, Source: a.Source, At: a.At,
		State: "not known to the coordinator",
	}}
}

// parseArmored parses an armored signature that stands alone, or at the end of an index or
// a Git tag.
func parseArmored(data []byte) *document {
	start := bytes.LastIndex(data, []byte("-----BEGIN PGP SIGNATURE-----"))
	if start < 0 {
		return nil
	}
	block := bytes.ReplaceAll(bytes.TrimSpace(data[start:]), []byte("\r"), nil)
	packets, err := openpgp.Dearmor(append(block, '\n'))
	if err != nil {
		return nil
	}
	return parseSignature(packets)
}

// parseSignature parses binary OpenPGP signatures or an Authenticode signature. It returns
// nil unless the first signature refers to a decision.
func parseSignature(data []byte) *document {
	if id, err := (evidence.Signature{Kind: attest.Authenticode, Signature: data}).Decision(); err == nil {
		return &document{kind: "a signature", id: id}
	}
	packets, err := openpgp.SplitSignatures(data)
	if err != nil || len(packets) == 0 {
		return nil
	}
	s, err := evidencefile.ParsePacket(packets[0])
	if err != nil {
		return nil
	}
	for _, n := range s.Notations {
		// In the evidence notation, the decision's digest follows the first space.
		_, digest, _ := strings.Cut(n.Value, " ")
		if id, err := attest.ParseDigest(digest); err == nil && n.Name == evidence.NotationEvidence {
			return &document{kind: "a signature", id: id}
		}
	}
	return nil
}
