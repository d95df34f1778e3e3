//go:build e2e

package cycle_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	xzTarball = "xz-1.0.tar"
	plantedM4 = "m4/build-to-host.m4"
)

// tarballOf returns a build whose only file is a tarball with empty members.
func tarballOf(t *testing.T, owner string, members ...string) harness.Built {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range members {
		testkit.Check(t, w.WriteHeader(&tar.Header{Name: name, Uname: owner}))
	}
	testkit.Check(t, w.Close())
	a, state, err := attest.HashArtifact(bytes.NewReader(out.Bytes()), xzTarball, "file")
	testkit.Check(t, err)
	var b harness.Built
	b.Files, b.Artifacts, b.States = append(b.Files, out.Bytes()), append(b.Artifacts, a), append(b.States, state)
	return b
}

func TestE2EExplainFindsTheSignedFileOfANameWithoutAVersion(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)
	release := u.submit(t, failure.OK, "is open", newTaggedRepository(t, "name: xz").Dir)
	b := harness.Build(t, "1.0", "", "xz@1.0@amd64@SHA256SUMS", "xz@1.0@amd64@xz-linux-x86_64")
	for i := range b.Artifacts {
		b.Artifacts[i].Kind = "file"
	}
	u.VoteAll(t, release, b)
	u.AwaitState(t, release, bus.StateSigned)

	for i, c := range []struct {
		name, listed string
		found        bool
	}{
		{"SHA256SUMS", xzTarball, true},
		{"SHA256SUMS", "xz-linux-x86_64", true},
		{"xz-linux-x86_64", "", true},
		{"SHA256SUMS", "xz-2.0.tar", false},
		{"SHA256SUMS", "other-1.0.tar", false},
	} {
		path := filepath.Join(strconv.Itoa(i), c.name)
		u.workspace.Write(t, path, strings.Repeat("a", 64)+"  "+c.listed+"\n")
		t.Run(c.name+" with "+c.listed, func(t *testing.T) {
			t.Parallel() // explain waits some seconds for a rebuilder to upload the signed file
			said := u.workspace.Run(t, failure.OK, "reprosign", "explain", path)
			if got := strings.Contains(said, "differs from the signed file"); got != c.found {
				t.Errorf("the signed file is found: %t, want %t\n%s", got, c.found, said)
			}
		})
	}
}

func TestE2EAPlantedFileReadsDifferentlyFromOtherOwners(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)
	rebuilt := tarballOf(t, "root", "configure")
	const planted, honest = "planted/" + xzTarball, "honest/" + xzTarball
	u.workspace.Write(t, planted, string(tarballOf(t, "root", "configure", plantedM4).Files[0]))
	u.workspace.Write(t, honest, string(tarballOf(t, "maintainer", "configure").Files[0]))
	const renamed, onlyRenamed = "planted/xz-utils-1.0.tar", "honest/xz-utils-1.0.tar"
	u.workspace.Write(t, renamed, string(tarballOf(t, "root", "configure", plantedM4).Files[0]))
	u.workspace.Write(t, onlyRenamed, string(rebuilt.Files[0]))
	r := newTaggedRepository(t, "name: xz")
	rebuilder := startExplainer(u.Installation, 0)

	// submitAndWait has the rebuilders answer while submit --wait runs.
	submitAndWait := func(t *testing.T, claimed, says string, answered func(release attest.Digest), flags ...string) {
		t.Helper()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			u.submit(t, failure.Refused, says, append(flags, r.Dir, "--claim", claimed, "--wait")...)
		}()
		defer func() { <-ended }()
		var open []*bus.ReleaseStatus
		testkit.Eventually(t, "the release is open", func() bool {
			open = testkit.Must(u.PublisherConn.ListReleases(t.Context(), bus.ListRequest{State: "building"}))
			return len(open) > 0
		})
		u.VoteAll(t, open[0].Release, rebuilt)
		u.AwaitState(t, open[0].Release, bus.StateConflict)
		answered(open[0].Release)
	}
	// upload answers as a rebuilder does, unless its outputs are gone.
	upload := func(release attest.Digest, gone bool) {
		for _, f := range testkit.Must(rebuilder.WantedFiles(t.Context(), []attest.Digest{release})) {
			if f.Kind == bus.FileOutput && !gone {
				testkit.Check(t, rebuilder.UploadBuildFile(t.Context(), f, bytes.NewReader(rebuilt.Files[0])))
			} else {
				testkit.Check(t, rebuilder.ReportMissingFile(t.Context(), bus.MissingFile{File: f, Reason: "it is not here"}))
			}
		}
	}
	var lost, secret, notBlind attest.Digest
	submitAndWait(t, planted, "--compare "+planted, func(release attest.Digest) {
		lost = release
		upload(release, true)
	})
	submitAndWait(t, planted, "  added: "+plantedM4, func(release attest.Digest) {
		secret = release
		upload(release, false)
	})
	submitAndWait(t, planted, "  added: "+plantedM4, func(release attest.Digest) {
		notBlind = release
		upload(release, false)
	}, "--claim-public")
	const nameDiffers = "  the name differs: the built file is named " + xzTarball + "\n"
	submitAndWait(t, renamed, nameDiffers+"  members: 1 added", func(release attest.Digest) { upload(release, false) })
	submitAndWait(t, onlyRenamed, nameDiffers+"  the content is the same", func(release attest.Digest) { upload(release, false) })

	file := bus.RepositoryFile{SHA256: rebuilt.Artifacts[0].SHA256, Size: rebuilt.Artifacts[0].Size}
	if _, _, err := u.Reader.OpenBuildFile(t.Context(), secret, file.SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("the dashboard gets the file that contradicts a secret claim: %v", err)
	}
	if _, _, err := u.Reader.OpenBuildFile(t.Context(), notBlind, file.SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("the dashboard gets the file that contradicts the public claim for a tag: %v", err)
	}
	differences := testkit.Must(coordinator.DifferencesOf(t.Context(), u.Reader, notBlind))
	if slices.ContainsFunc(differences.Files[0].Versions, func(v bus.FileVersion) bool { return v.Stored }) {
		t.Errorf("the dashboard links to a file of a tag: %+v", differences.Files)
	}
	if testkit.Must(u.Reader.View(t.Context(), notBlind)).Blind {
		t.Error("the votes on a public claim count as blind")
	}
	if _, err := u.PublisherConn.OpenRebuilt(t.Context(), u.Publisher.Name(), lost, file); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("a release hands out a file that was uploaded only for another release: %v", err)
	}

	release := u.submit(t, failure.OK, "is open", r.Dir)
	u.VoteAll(t, release, rebuilt)
	u.AwaitState(t, release, bus.StateSigned)
	_, err := u.PublisherConn.RequestArtifacts(t.Context(), u.Publisher.Name(), bus.DeliveryRequest{Release: release, Names: []string{xzTarball}})
	testkit.Check(t, err)
	next, err := rebuilder.OfferArtifacts(t.Context(), bus.Offer{Release: release})
	if next == nil {
		t.Fatalf("the rebuilder is not asked for the signed file: %v", err)
	}
	testkit.Check(t, rebuilder.UploadBuildFile(t.Context(), next.BuildFile(), bytes.NewReader(rebuilt.Files[0])))

	u.submit(t, failure.Refused, "they differ only in owners", r.Dir, "--claim", honest)
	u.submit(t, failure.Refused, nameDiffers+"  members: 1 added", r.Dir, "--claim", renamed)
	explain := func(file string) string { return u.workspace.Run(t, failure.OK, "reprosign", "explain", file) }
	harness.Expect(t, explain(honest), "differs from the signed file", "they differ only in owners")
	said := explain(planted)
	harness.Expect(t, said, "differs from the signed file", "added: "+plantedM4, "your file is not signed")
	if strings.Contains(said, "an index may list it") {
		t.Errorf("a file that differs may be listed:\n%s", said)
	}
	if left := testkit.Must(os.ReadDir(filepath.Join(u.workspace.Dir, "tmp"))); len(left) != 1 {
		t.Errorf("temporary files are left: %v", left)
	}
}
