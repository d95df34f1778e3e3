//go:build e2e

package upgrade_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EQueueAndExemptNamesOfAReleasedVersionGoOn(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "queue", func(t *testing.T, then released) {
		b := busy{vendor{upgraded: layOutState(t, then, "config.toml"), today: today, outside: then.outside(t)}}
		b.prepare(t, then, today)
		b.run(t)
		b.wantRequestsSigned(t)
		b.wantExemptNameKnown(t)
	})
}

func TestE2EASignedBackupOfAReleasedVersionRestoresItsQueueAndExemptNames(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "queue", func(t *testing.T, then released) {
		b := busy{vendor{upgraded: &upgraded{dir: installationDir(t), settings: "config.toml"}, today: today, outside: then.outside(t)}}
		b.shell(t, restoreSigned, testkit.Must(filepath.Abs(filepath.Join(then.dir, "backup.age"))))
		testkit.Check(t, os.Symlink(today, b.path("bin")))
		b.mapAddress = b.relocate(t)
		b.run(t)
		b.wantQueued(t, "1.1", "1.2")
		b.runProgram(t, "reprosign", "restore", "--resume", "--dir", b.dir)
		b.wantRequestsSigned(t)
		b.wantExemptNameKnown(t)
	})
}

// Scripts for [vendor.shell].
const (
	// $1 is the backup. The first command must find the signature, and refuse it as another party's.
	restoreSigned = `unset REPROSIGN_CONFIG
set -- restore "$1" --identity backup.key --dir "$DIR" --trust trust/trust.json --evidence repositories
reprosign "$@" --signed-by signer 2>&1 | grep 'signed by coordinator coordinator, not by signer'
reprosign "$@" --signed-by coordinator`

	// $1 is the version, and $2 is how long its release may take. The .id file has what submit printed then.
	awaitRequest = `reprosign wait "$(cat "claimed/text-$1.id")" --timeout "$2" --evidence "dist/text-$1"
cp "claimed/text-$1.txt" "dist/text-$1"`
)

// busy is the installation in the directory queue of a released version.
type busy struct{ vendor }

// run starts the installation, and renews the policy, which one day will have expired.
func (b busy) run(t *testing.T) {
	t.Helper()
	b.placeAnswers(t)
	harness.StartUnit(t, b.dir, "run", "reprosign", "run", b.dir)
	b.reprosign(t, "policy", "edit", "--renew", "--key", "private/admin/example.pem")
	b.awaitProcesses(t)
}

// wantQueued checks which versions wait in the queue.
func (b busy) wantQueued(t *testing.T, want ...string) {
	t.Helper()
	var list struct{ Releases []struct{ Version string } }
	testkit.Check(t, json.Unmarshal([]byte(b.reprosign(t, "list", "--state", "queued", "-o", "json")), &list))
	var got []string
	for _, r := range list.Releases {
		got = append(got, r.Version)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the queue has the versions %q, want %q", got, want)
	}
}

// wantRequestsSigned checks that the open release and both queued requests are signed, and that
// the publisher's claims of then confirm the builds of today.
func (b busy) wantRequestsSigned(t *testing.T) {
	t.Helper()
	for _, version := range []string{"1.0", "1.1", "1.2"} {
		b.shell(t, awaitRequest, version, testkit.Patience.String())
		wantConfirmed(t, b.outside, "text-"+version, trustOf(t, b.dir, "policy.json"), "text-"+version+".txt")
	}
	b.wantQueued(t)
}

// wantExemptNameKnown checks what the manual promises after an exemption by name has ended.
// The index has the rule all, so it could not list driver if the signer had forgotten the exemption.
func (b busy) wantExemptNameKnown(t *testing.T) {
	t.Helper()
	publisher := &upgraded{dir: b.outside, settings: b.path(b.settings)}
	testkit.Check(t, os.Symlink(b.today, publisher.path("bin")))

	// The listed file stays, but a new file needs a new exemption.
	publisher.publish(t, "spare 1.0-1")
	publisher.wantCounts(t, attest.Counts{Packages: 3, Covered: 2, Kept: 1})
	publisher.wantRefused(t, "driver 1.2-1", "driver 1.2-1")

	// A new exemption admits a higher version, but not the version that was replaced then.
	until := time.Now().AddDate(0, 0, 30).UTC().Format(time.RFC3339)
	b.reprosign(t, "index", "exempt", "--suite", "stable", "--package", "driver", "--until", until,
		"--reason", "source is not public", "--key", "private/admin/example.pem")
	publisher.wantRefused(t, "driver 1.0-1", "driver 1.0-1")
	publisher.publish(t, "driver 1.2-1")
	publisher.wantCounts(t, attest.Counts{Packages: 3, Covered: 2, Exempt: 1})
}

// wantCounts checks how the signer has counted the packages of both repositories.
func (u *upgraded) wantCounts(t *testing.T, want attest.Counts) {
	t.Helper()
	for _, r := range storedRepositories {
		index := r.dir + "/" + r.index
		trust := trustOf(t, u.dir, r.dir+"/reprosign/stable/trust.json")
		if got := verifyIndex(t, u.dir, index, trust).Decision.Counts; got != want {
			t.Errorf("%s: the signer counts %+v, want %+v", index, got, want)
		}
	}
}
