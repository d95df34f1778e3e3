package attest_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
)

const approvedCertificate = "0123456789ABCDEF0123456789ABCDEF01234567"

func fileApproval() attest.SigningApproval {
	return attest.SigningApproval{
		Kind: attest.ApprovedFile, Log: "log.example.org", Suite: "stable", Name: "image.iso", Size: 20 << 30,
		SHA256: attest.Digest{35}, SHA512: attest.Digest512{36}, Reason: "monthly image", At: opened, Until: opened + 7*86400,
	}
}

func tagApproval(tb testing.TB) attest.SigningApproval {
	tb.Helper()
	a := fileApproval()
	a.Reason = "release"
	if err := a.SetTag("hello", tagText); err != nil {
		tb.Fatal(err)
	}
	return a
}

func approvedDecision(tb testing.TB) attest.ApprovedDecision {
	tb.Helper()
	e, err := fileApproval().Seal(edKey(tb, "alice", 40))
	if err == nil {
		err = e.AddSignature(edKey(tb, "bob", 41))
	}
	if err != nil {
		tb.Fatal(err)
	}
	return attest.ApprovedDecision{
		Signer: "signer", Approval: e, Approvers: []string{"alice", "bob"}, Threshold: 2, Eligible: 3,
		Certificate: approvedCertificate, Decided: opened + 200, Policy: attest.Digest{12}, PolicySerial: 4,
	}
}

func approvedSigned() attest.ApprovedSigned {
	return attest.ApprovedSigned{Signer: "signer", Decision: attest.Digest{37}, LogIndex: 58, Certificate: approvedCertificate, Signature: attest.Digest{38}}
}

func TestSigningApprovalsAreWrittenAsSpecified(t *testing.T) {
	for _, a := range []attest.SigningApproval{fileApproval(), tagApproval(t)} {
		alice := edKey(t, "alice", 40)
		e, err := a.Seal(alice)
		if err != nil {
			t.Fatal(err)
		}
		if e.Signatures[0].KeyID != alice.String() || attest.PredicateType(e.Payload) != attest.SigningApprovalType {
			t.Errorf("%s: key id %q, type %q", a.Subject(), e.Signatures[0].KeyID, attest.PredicateType(e.Payload))
		}
		pinned, err := os.ReadFile("testdata/signing-approval-" + string(a.Kind) + ".payload.json")
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(string(bytes.TrimSuffix(pinned, []byte("\n"))), string(e.Payload)); diff != "" {
			t.Errorf("%s drifted (-pinned +made):\n%s", a.Subject(), diff)
		}
		if got, err := attest.ParseSigningApproval(e.Payload); err != nil || got != a {
			t.Errorf("%s reads back as %+v, %v", a.Subject(), got, err)
		}
		for what, payload := range misspellings(t, e.Payload) {
			if _, err := attest.ParseSigningApproval(payload); !errors.Is(err, attest.ErrMalformed) {
				t.Errorf("%s: %s: %v\n%s", a.Subject(), what, err, payload)
			}
		}
	}
}

func TestIncompleteOrContradictorySigningApprovalsAreRefused(t *testing.T) {
	type approval = attest.SigningApproval
	for what, c := range map[string]struct {
		from  approval
		spoil func(a *approval)
	}{
		"unknown kind":          {fileApproval(), func(a *approval) { a.Kind = "index" }},
		"no log":                {fileApproval(), func(a *approval) { a.Log = "" }},
		"no suite":              {fileApproval(), func(a *approval) { a.Suite = "" }},
		"no reason":             {fileApproval(), func(a *approval) { a.Reason = "" }},
		"reason with an escape": {fileApproval(), func(a *approval) { a.Reason = "\x1b[2K" }},
		"ends when it begins":   {fileApproval(), func(a *approval) { a.Until = a.At }},
		"lasts too long":        {fileApproval(), func(a *approval) { a.Until = a.At.Add(attest.MaxApprovalAge) + 1 }},
		"path as a name":        {fileApproval(), func(a *approval) { a.Name = "../image.iso" }},
		"one digest":            {fileApproval(), func(a *approval) { a.SHA512 = attest.Digest512{} }},
		"file with a source":    {fileApproval(), func(a *approval) { a.Source = "hello" }},
		"file with a text":      {fileApproval(), func(a *approval) { a.Text = tagText }},
		"tag without a source":  {tagApproval(t), func(a *approval) { a.Source = "" }},
		"tag without a text":    {tagApproval(t), func(a *approval) { a.Text = "" }},
		"tag of another name":   {tagApproval(t), func(a *approval) { a.Name = "v1.3" }},
		"tag of another size":   {tagApproval(t), func(a *approval) { a.Size++ }},
		"tag of other SHA-256":  {tagApproval(t), func(a *approval) { a.SHA256[0]++ }},
		"tag of other SHA-512":  {tagApproval(t), func(a *approval) { a.SHA512[0]++ }},
	} {
		c.spoil(&c.from)
		if _, err := c.from.Encode(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestOnlyTheStateOfTheApprovedBytesIsAccepted(t *testing.T) {
	hashed, state, err := attest.HashArtifact(strings.NewReader(tagText), "image.iso", "file")
	if err != nil {
		t.Fatal(err)
	}
	file, tag := fileApproval(), tagApproval(t)
	if _, err := file.State(state); !errors.Is(err, attest.ErrBadState) {
		t.Errorf("the state of another file: %v", err)
	}
	file.Size, file.SHA256, file.SHA512 = hashed.Size, hashed.SHA256, hashed.SHA512
	if got, err := file.State(state); err != nil || !bytes.Equal(got, state) {
		t.Errorf("the file's own state: %x, %v", got, err)
	}
	if got, err := tag.State(nil); err != nil || !bytes.Equal(got, state) {
		t.Errorf("the state of a tag: %x, %v", got, err)
	}
	if _, err := tag.State(state); !errors.Is(err, attest.ErrBadState) {
		t.Errorf("a tag with a state: %v", err)
	}
}

func TestApprovedDecisionsThatContradictThemselvesAreRefused(t *testing.T) {
	type decision = attest.ApprovedDecision
	_, lift := approved(t, 2)
	for what, spoil := range map[string]func(d *decision){
		"no approval":                    func(d *decision) { d.Approval = nil },
		"an approval of another sort":    func(d *decision) { d.Approval = lift },
		"an approval typed as a policy":  func(d *decision) { d.Approval.PayloadType = attest.PolicyType },
		"decided at the approval's end":  func(d *decision) { d.Decided = fileApproval().Until },
		"fewer approvers than required":  func(d *decision) { d.Threshold = 3 },
		"no approver required":           func(d *decision) { d.Threshold = 0 },
		"more approvers than eligible":   func(d *decision) { d.Threshold, d.Eligible = 1, 1 },
		"more approvers than signatures": func(d *decision) { d.Approvers = append(d.Approvers, "carol") },
		"an approver twice":              func(d *decision) { d.Approvers[1] = "alice" },
		"an approver without a name":     func(d *decision) { d.Approvers[0] = "" },
		"no certificate":                 func(d *decision) { d.Certificate = "" },
		"no policy":                      func(d *decision) { d.Policy = attest.Digest{} },
	} {
		d := approvedDecision(t)
		spoil(&d)
		if _, err := d.Encode(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Tools such as cosign accept a statement for the files among its subjects.
func TestAnApprovedDecisionIsAboutTheApprovalAndNeverNamesTheFile(t *testing.T) {
	d := approvedDecision(t)
	payload, err := d.Encode()
	if err != nil {
		t.Fatal(err)
	}
	id, file := d.Approval.Digest().String(), d.Approved().SHA256.String()
	if !bytes.HasSuffix(payload, []byte(`"subject":[{"digest":{"sha256":"`+id+`"},"name":"approval"}]}`)) || bytes.Contains(payload, []byte(file)) {
		t.Errorf("payload %s", payload)
	}
	if _, err := attest.ParseApprovedDecision(bytes.Replace(payload, []byte(id), []byte(file), 1)); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("with the file as its subject: %v", err)
	}
}

func TestTheSentenceCountsThoseWhoSignedAndThoseWhoMay(t *testing.T) {
	d := approvedDecision(t)
	d.Threshold = 1
	if got := d.Sentence(); got != "approved by 2 of 3, not rebuilt" {
		t.Errorf("sentence %q", got)
	}
}

func FuzzSigningApprovalParseEncodeIsIdentityOrRefused(f *testing.F) {
	for _, a := range []attest.SigningApproval{fileApproval(), tagApproval(f)} {
		payload, err := a.Encode()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		a, err := attest.ParseSigningApproval(payload)
		if err != nil {
			return
		}
		if again, err := a.Encode(); err != nil || !bytes.Equal(again, payload) {
			t.Errorf("%q reads back as %q, %v", payload, again, err)
		}
	})
}
