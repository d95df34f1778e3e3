package approve_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// signedBy returns the approvers whose signatures are in a.json.
func (d *fixture) signedBy() (names []string) {
	d.t.Helper()
	a, err := approve.Read(d.path("a.json"))
	testkit.Check(d.t, err)
	for _, key := range a.Envelope.SignedBy(d.Policy.Approvers) {
		names = append(names, key.Name())
	}
	return names
}

func TestALaterApproverNeedsOnlyApprovalCopyAndAKeyInTheAgent(t *testing.T) {
	d := newFixture(t, evidencetest.Options{})
	r := d.beginImage()
	expectText(t, d.shown, "file image.iso", "nobody has rebuilt it", r.SHA256.String(), "suite "+evidencetest.Suite, `"a reason"`, r.Until.String())
	if missing := r.Tally.String(); missing != "1 more signature from approver-2, approver-3" {
		t.Errorf("it needs %s", missing)
	}

	agent, key := sshagenttest.New(t), evidencetest.Ed25519("approver approver-2")
	agent.Add(key)
	t.Setenv(sshagent.SocketVariable, agent.Socket)
	p := d.approver("2")
	p.Policy, p.Keys = nil, []string{d.write("2.pub", string(sshagenttest.PublicKey(t, key)))}
	_, err := p.Join(t.Context(), r.File, approve.Copy{File: d.write("renamed", d.read(evidencetest.ImageName))})
	testkit.Check(t, err)
	if names := d.signedBy(); !slices.Equal(names, []string{"approver-1", "approver-2"}) {
		t.Errorf("signed by %v", names)
	}
}

func TestARefusedApproverLeavesTheApprovalAsItIs(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	r := d.beginImage()
	before, image := d.read("a.json"), d.path(evidencetest.ImageName)
	for _, c := range []struct {
		key    string
		own    approve.Copy
		status int
		text   string
	}{
		{"1", approve.Copy{File: image}, failure.Denied, "is repeated"},
		{"4", approve.Copy{File: image}, failure.Denied, "may not approve files"},
		{"2", approve.Copy{File: d.write("other", strings.ToUpper(d.read(evidencetest.ImageName)))}, failure.Refused, "its SHA-256 is"},
		{"2", approve.Copy{File: d.write("short", "a")}, failure.Refused, "its size in bytes is 1,"},
		{"2", approve.Copy{File: image, Suite: "testing"}, failure.Refused, "not testing"},
		{"2", approve.Copy{}, failure.Usage, "is for the file image.iso"},
	} {
		_, err := d.approver(c.key).Join(t.Context(), r.File, c.own)
		expectError(t, err, c.status, c.text)
	}
	declines := d.approver("2")
	declines.Confirm = func(context.Context, []string) error { return errors.New("no") }
	_, err := declines.Join(t.Context(), r.File, approve.Copy{File: image})
	expectError(t, err, failure.Failed, "no")

	p := d.approver("2")
	for out, text := range map[string]string{r.File: "exists already", image: "the file that is approved"} {
		p.Out, p.Force = out, out == image
		_, err = p.Begin(t.Context(), approve.Request{File: image, Suite: evidencetest.Suite, Reason: "again", ValidFor: time.Hour})
		expectError(t, err, failure.Usage, text)
	}
	if d.read("a.json") != before {
		t.Error("the approval has changed")
	}
}

// The first approver may have used another program.
func TestALaterApproverChecksAllThatTheFirstShouldHave(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	now := attest.At(time.Now())
	for text, spoil := range map[string]func(*evidencetest.Approved){
		"ended":            func(x *evidencetest.Approved) { x.Approval.At, x.Approval.Until = now-2, now-1 },
		"its SHA-512 is":   func(x *evidencetest.Approved) { x.Approval.SHA512[0]++ },
		"it is for other.": func(x *evidencetest.Approved) { x.Approval.Log = "other.example.org" },
		"Git would read":   func(x *evidencetest.Approved) { x.SetFile(d.NewApprovedTag().Content) },
	} {
		x := d.NewApprovedFile()
		x.Approvers, x.Approval.At, x.Approval.Until = x.Approvers[:1], now, now.Add(time.Hour)
		spoil(x)
		_, err := d.approver("2").Join(t.Context(), d.writeApproval("a.json", x.Approve(t)), approve.Copy{File: d.write("copy", string(x.Content))})
		expectError(t, err, failure.Refused, text)
	}
	_, err := d.begin("", approve.Request{File: d.write("tag", string(d.NewApprovedTag().Content))})
	expectError(t, err, failure.Refused, "Git would read")
}

func TestTheIndexOfAnRPMRepositoryIsNotSentToIndexSign(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	_, err := d.begin("", approve.Request{File: d.write("repomd.xml", "<repomd></repomd>")})
	expectError(t, err, failure.Refused, "dnf or zypper would read")
	advice := strings.Join(failure.Advice(err), "\n")
	if strings.Contains(advice, "index sign") || !strings.Contains(advice, "docs/guides/rpm.md") {
		t.Errorf("got the advice %q, want the guide for rpm", advice)
	}
}

func TestASignatureThatIsAddedMeanwhileIsKept(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	r, own := d.beginImage(), approve.Copy{File: d.path(evidencetest.ImageName)}
	slow := d.approver("2")
	slow.Confirm = func(ctx context.Context, _ []string) error {
		_, err := d.approver("3").Join(ctx, r.File, own)
		return err
	}
	_, err := slow.Join(t.Context(), r.File, own)
	if names := d.signedBy(); err != nil || len(names) != 3 {
		t.Errorf("signed by %v, %v", names, err)
	}
}

func TestAnApprovalThatIsSwappedAfterItWasShownIsNotSigned(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	r, p := d.beginImage(), d.approver("2")
	p.Confirm = func(context.Context, []string) error {
		_, err := d.begin("", approve.Request{File: d.write("other.iso", "other")})
		return err
	}
	_, err := p.Join(t.Context(), r.File, approve.Copy{File: d.path(evidencetest.ImageName)})
	expectError(t, err, failure.Failed, "replaced by another approval")
}

func TestARuleThatOnlyTheTrustFileLacksIsAWarning(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Suites[0].Approvals = p.Suites[0].Approvals[1:] }})
	p := d.approver("1")
	p.Out = d.path("a.json")
	q := approve.Request{File: d.path(evidencetest.ImageName), Suite: evidencetest.Suite, Reason: "a reason", ValidFor: time.Hour}
	_, err := p.Begin(t.Context(), q)
	expectError(t, err, failure.Refused, "approvals enable --suite "+evidencetest.Suite+" --files")

	var said string
	p.Newest, p.Progress = false, func(e publisher.Event) { said += e.Text }
	_, err = p.Begin(t.Context(), q)
	testkit.Check(t, err)
	expectText(t, said, "there may be a newer policy")
}

func TestEachApproverOfATagSeesItsTextAndTheCommitInTheirClone(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	repository := gitsourcetest.New(t, map[string]string{"go.mod": "module example.org/greeter\n\ngo 1.26.0\n"})
	commit := repository.Head()
	r, err := d.begin(repository.Dir, approve.Request{Tag: approve.Tag{Name: "v1.2", Commit: "HEAD", Message: "One\n\nTwo"}})
	testkit.Check(t, err)

	p := d.approver("2")
	p.Dir = gitsourcetest.New(t, map[string]string{"other": "project"}).Dir
	_, err = p.Join(t.Context(), r.File, approve.Copy{})
	expectError(t, err, failure.Refused, "has no commit "+commit)

	p.Dir = repository.Dir
	repository.Commit(nil)
	_, err = p.Join(t.Context(), r.File, approve.Copy{Commit: "HEAD"})
	expectError(t, err, failure.Refused, "it names the commit "+commit)

	_, err = p.Join(t.Context(), r.File, approve.Copy{Commit: "HEAD^"})
	testkit.Check(t, err)
	expectText(t, d.shown, "tag v1.2 of greeter", "| object "+commit+"\n| type commit\n| tag v1.2\n| tagger Tagger <", "\n|\n| One\n|\n| Two\n",
		`subject "Change files"`, "approved by approver-1")
}

func TestATagNameWithOtherContentIsNotApproved(t *testing.T) {
	t.Parallel()
	d := newFixture(t, evidencetest.Options{})
	repository := gitsourcetest.New(t, nil)
	repository.Tag("older")
	repository.Commit(nil)
	repository.Tag("unsigned")
	repository.Git("tag", "light")
	for name, text := range map[string]string{"older": "it names the object", "unsigned": "not signed by approval", "light": "lightweight"} {
		_, err := d.begin(repository.Dir, approve.Request{Tag: approve.Tag{Name: name, Commit: "HEAD", Message: "Release " + name}})
		expectError(t, err, failure.Refused, text)
	}
	if _, err := os.Stat(d.path("a.json")); err == nil {
		t.Error("an approval was written")
	}
}
