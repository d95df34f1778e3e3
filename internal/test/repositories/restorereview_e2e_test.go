//go:build e2e

package repositories_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newRestoringVendor returns a vendor whose directory www keeps all versions, and serves the first of these releases.
func newRestoringVendor(t *testing.T, versions ...string) *mixedVendor {
	t.Helper()
	v := newMixedVendor(t, attest.IndexAll)
	for _, version := range versions {
		v.release(version)
	}
	v.shell(failure.OK, "reprosign publish www --keep=all "+versions[0]+"/*")
	return v
}

// withoutUpload runs a command on "private", a copy of www that is never uploaded. A dead job and a thief leave
// the same state behind.
func (v *mixedVendor) withoutUpload(command string) {
	v.t.Helper()
	v.shell(failure.OK, "rm -rf private && cp -a www private && "+command)
}

// restoringJob returns the command of a workflow that always passes --restore.
func restoringJob(version string) string {
	return "reprosign publish www " + version + "/*.deb " + version + "/*.rpm --suite stable --restore"
}

// refusedJob wants a job to be refused without any signature or change, and returns its output.
func (v *mixedVendor) refusedJob(job string, texts ...string) string {
	v.t.Helper()
	signatures := v.IndexDevice.Made.Load()
	before := filesBelow(v.t, v.in("www"))
	out := v.Run(v.t, failure.Refused, "sh", "-c", job)
	v.t.Logf("$ %s\n%s", job, out)
	harness.Expect(v.t, out, append(texts, "may be stolen")...)
	if n := v.IndexDevice.Made.Load() - signatures; n != 0 {
		v.t.Errorf("%d signatures were made, want 0", n)
	}
	// Clients get new withdrawals even from a job that is refused.
	after := filesBelow(v.t, v.in("www"))
	const notices = "reprosign/stable/notices.json"
	delete(before, notices)
	delete(after, notices)
	if diff := cmp.Diff(before, after); diff != "" {
		v.t.Errorf("the repository has changed (-before +after):\n%s", diff)
	}
	return out
}

// hintedCommand returns the command in the first line of out that contains text.
func (v *mixedVendor) hintedCommand(out, text string) string {
	v.t.Helper()
	for line := range strings.Lines(out) {
		_, rest, hasCommand := strings.Cut(line, "reprosign ")
		if hasCommand && strings.Contains(line, text) {
			command, _, _ := strings.Cut(rest, "`")
			return "reprosign " + strings.TrimSpace(command)
		}
	}
	v.t.Fatalf("no line with %q has a command:\n%s", text, out)
	return ""
}

// wantHello checks which versions of hello both indexes in www list.
func (v *mixedVendor) wantHello(versions string) {
	v.t.Helper()
	for _, index := range []string{"dists/stable/Release", "repodata/repomd.xml"} {
		var listed []string
		testkit.Check(v.t, testkit.Must(signindex.Read(v.in("www/"+index))).Packages(func(e repoindex.Entry) error {
			if e.Name == "hello" {
				listed = append(listed, strings.TrimSuffix(e.Version, "-1"))
			}
			return nil
		}))
		if got := strings.Join(listed, " "); got != versions {
			v.t.Errorf("%s lists hello %q, want %q", index, got, versions)
		}
	}
}

func TestE2EARestoreDoesNotServeAThiefsPrerelease(t *testing.T) {
	t.Parallel()
	for _, files := range []string{"*", "*.rpm"} {
		t.Run(files, func(t *testing.T) {
			t.Parallel()
			v := newRestoringVendor(t, "1.0", "1.1", "2.0~rc1")
			v.withoutUpload("reprosign publish private 2.0~rc1/" + files)
			out := v.refusedJob(restoringJob("1.1"), "adds hello 2.0~rc1", "would get the pre-release hello 2.0~rc1")
			v.shell(failure.OK, v.hintedCommand(out, "an admin runs")+bothAdmins)
			v.shell(failure.OK, restoringJob("1.1"))
			v.wantHello("1.0 1.1")
		})
	}
}

func TestE2EARestoreDoesNotServeAThiefsFields(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0", "1.1", "1.2")
	v.withoutUpload("reprosign publish private --field Label=x --keep 2 --yes")
	out := v.refusedJob(restoringJob("1.1"), `changes Label from "" to "x"`, `rpm of suite stable changes the number of kept versions from "all" to "2"`)
	v.shell(failure.OK, v.hintedCommand(out, "--supersede"))
	v.shell(failure.OK, "! grep Label www/dists/stable/InRelease")
	v.wantHello("1.0 1.1")

	v.withoutUpload("reprosign publish private --field Label=ours --keep 2 --yes")
	out = v.refusedJob(restoringJob("1.2"))
	v.shell(failure.OK, v.hintedCommand(out, "--yes"), "warning: with this restore")
	v.shell(failure.OK, "grep -x 'Label: ours' www/dists/stable/InRelease")
	v.wantHello("1.1 1.2")
}

func TestE2EARestoreAsksAtATerminalAndAdoptsOnlyTheIndexThatItHasShown(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	hello := buildDeb(t, "hello", "1")
	p.publish(t, nil, hello)
	signElsewhere := func(label string) {
		testkit.Must(publishOne(t.Context(), p.client, publish.Change{Dir: t.TempDir(), Add: []string{hello}, Fields: []string{"Description=" + label}}))
	}
	restore := func(answer func() bool) error {
		confirm := func(context.Context, string) (bool, error) { return answer(), nil }
		_, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Restore: true, Confirm: confirm})
		return err
	}
	signElsewhere("first")
	if err := restore(func() bool { return false }); !errors.Is(err, publisher.ErrRefused) {
		t.Errorf("after the answer no: %v, want a refusal", err)
	}
	signMeanwhile := func() bool {
		signElsewhere("second")
		return true
	}
	if err := restore(signMeanwhile); !errors.Is(err, publish.ErrStale) {
		t.Errorf("with an index that was signed during the question: %v, want a refusal", err)
	}
	testkit.Check(t, restore(func() bool { return true }))
	harness.Expect(t, string(testkit.Must(os.ReadFile(p.releaseFile()))), "Description: second\n")
}

func TestE2EARestoreOnAWipedHostNeedsAConfirmation(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0")
	v.withoutUpload("reprosign publish private --field Label=x --yes")
	for _, place := range []string{"--remote www", "www"} {
		v.shell(failure.OK, "rm -r www && mkdir www")
		out := v.refusedJob("reprosign publish "+place+" private --restore", "www has no index to compare with", `Label to "x"`)
		v.shell(failure.OK, v.hintedCommand(out, "to accept these changes"))
		v.wantHello("1.0")
	}
}

func TestE2EARestoreCompletesADeadJobAndADeadRollbackByItself(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0", "1.1", "1.2~rc1", "1.2", "1.3")
	v.withoutUpload("reprosign publish private 1.1/* 1.2~rc1/*")
	// No rebuilder process runs here, so the job takes the files from the dead job's directory.
	v.shell(failure.OK, restoringJob("1.2")+" private", "adds hello 1.1 (amd64)", "adds hello 1.1-1 (x86_64)")
	v.wantHello("1.0 1.1 1.2~rc1 1.2")

	// The rollback withdraws 1.2, and passes over the two versions below it.
	v.withoutUpload("reprosign rollback 1.0/hello_1.0_amd64.deb --dir private" + bothAdmins)
	v.shell(failure.OK, restoringJob("1.3"), "lacks hello 1.1 (amd64)")
	v.wantHello("1.0 1.3")
}

func TestE2EOnlyAnAdminsWithdrawalTakesTheNewestVersionOutOfARestore(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0", "1.1")
	v.shell(failure.OK, "reprosign publish www 1.1/*")
	v.shell(failure.OK, "reprosign withdraw 1.1/hello_1.1_amd64.deb --as publisher --reason bad --yes")
	const job = "reprosign publish www --restore"
	out := v.refusedJob(job, "would lose hello 1.1 (amd64)", "publisher publisher has withdrawn")
	v.shell(failure.OK, v.hintedCommand(out, "an admin runs")+bothAdmins)
	v.shell(failure.OK, job)
	v.wantHello("1.0")
}
