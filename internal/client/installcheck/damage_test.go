package installcheck_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// enableOnSmallDisk returns an enabled machine whose state directory is on a file system of its own.
func enableOnSmallDisk(t *testing.T) *fixture {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	disk := t.TempDir()
	testkit.Check(t, syscall.Mount("none", disk, "tmpfs", 0, "size=1m,nr_inodes=64"))
	t.Cleanup(func() { testkit.Check(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	f := newFixture(t, nil)
	f.machine.State = filepath.Join(disk, "state")
	testkit.Check(t, f.enable(f.Envelope))
	return f
}

// fillDisk takes all blocks and all inodes of the small disk.
func (f *fixture) fillDisk() (free func()) {
	dir := filepath.Join(filepath.Dir(f.machine.State), "filler")
	testkit.Check(f.t, os.Mkdir(dir, 0o755))
	content := make([]byte, 1<<20)
	for i := range 64 {
		err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), content, 0o644)
		if !errors.Is(err, syscall.ENOSPC) {
			f.t.Fatalf("filling the disk: %v", err)
		}
	}
	return func() { testkit.Check(f.t, os.RemoveAll(dir)) }
}

func (f *fixture) serveWithdrawalOf(file attest.Digest) *attest.Envelope {
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: f.Admins[0].Name(), File: file, Reason: "back door", At: evidencetest.Opened}
	statement := testkit.Must(w.Seal(f.Admins[0]))
	f.serveNotices(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: statement}}})
	return statement
}

func TestWhatAFullDiskHasLostStopsInstallationsUntilItIsStored(t *testing.T) {
	t.Parallel()
	for lost, serveNews := range map[string]func(*fixture){
		"policy 2":     func(f *fixture) { f.serveTrust(f.Envelope, f.successor(2)) },
		"1 withdrawal": func(f *fixture) { f.serveWithdrawalOf(attest.SHA256([]byte("another file"))) },
	} {
		t.Run(lost, func(t *testing.T) {
			t.Parallel()
			f := enableOnSmallDisk(t)
			free := f.fillDisk()
			f.wantRebuilt() // there is nothing to store yet
			serveNews(f)
			wantText(t, fmt.Sprint(f.machine.Refresh(t.Context())), "cannot store", "no space left")
			wantText(t, f.wantRefused("cannot store"), "no space left", "free space")

			free()
			f.fetchErr = errors.New("no route")
			wantText(t, f.wantRefused("has seen "+lost), "reprosign-verify refresh")
			wantText(t, fmt.Sprint(f.status().Problems), "has seen "+lost)

			// Neither a server with the older files nor enable makes the machine forget.
			f.fetchErr = nil
			f.serveTrust(f.Envelope)
			f.serveNotices(evidencelayout.Notices{})
			testkit.Check(t, f.enable(f.Envelope))
			f.wantRefused("has seen " + lost)

			serveNews(f)
			testkit.Check(t, f.machine.Refresh(t.Context())...)
			f.fetchErr = errors.New("no route")
			f.wantRebuilt()
		})
	}
}

func TestALiftReplacesAWithdrawalThatAFullDiskHasLost(t *testing.T) {
	t.Parallel()
	f := enableOnSmallDisk(t)
	free := f.fillDisk()
	withdrawal := f.serveWithdrawalOf(f.pending.SHA256)
	f.wantRefused("cannot store")
	free()
	f.serveApproval(evidencetest.Lift(t, f.Admins, withdrawal))
	f.wantRebuilt()
}

func TestADownloadWithoutRoomDoesNotPassForAnUnreachableServer(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.fetchErr = installcheck.NoRoomIn("/tmp")
	wantText(t, f.wantRefused("cannot store"), "no room", "TMPDIR")
}

// wantOnlyRemovals wants a reason to stop an installation, and to be only a warning for a removal.
func (f *fixture) wantOnlyRemovals(reason string) {
	f.t.Helper()
	for _, isRemoval := range []bool{true, false} {
		f.isRemoval = isRemoval
		_, err := f.machine.Check(f.t.Context(), policy.IndexApt, nil)
		wantText(f.t, fmt.Sprint(err), reason)
		if errors.Is(err, installcheck.ErrOnlyWarn) != isRemoval {
			f.t.Errorf("with isRemoval %t, Check = %v", isRemoval, err)
		}
	}
}

func TestANewIndexOnAFullDiskWaitsForSpace(t *testing.T) {
	t.Parallel()
	f := enableOnSmallDisk(t)
	free := f.fillDisk()
	f.publishNext()
	next := f.storedIndex()
	f.wantOnlyRemovals("no space left")
	free()
	f.wantRebuilt()
	if f.storedIndex() != next {
		t.Error("the index was rolled back")
	}
}

func TestTheStatusReportsAFullDiskUntilSpaceIsFreed(t *testing.T) {
	t.Parallel()
	f := enableOnSmallDisk(t)
	problems := func() string { return strings.Join(testkit.Must(f.machine.Status(t.Context()))[0].Problems, "\n") }
	free := f.fillDisk()
	if got := problems(); !strings.Contains(got, "no space left") {
		t.Errorf("on a full disk, the problems are %q", got)
	}
	free()
	if got := problems(); got != "" {
		t.Errorf("with free space, the problems are %q", got)
	}
}

func TestAForgedIndexStopsARemovalEvenOnAFullDisk(t *testing.T) {
	t.Parallel()
	f := enableOnSmallDisk(t)
	f.fillDisk()
	f.isRemoval = true
	f.store(f.index, f.index.Main, forgedIndex)
	f.wantIndexRefused("does not verify")
}

func TestADamagedStateAllowsOnlyRemovals(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	for _, file := range []string{"seen.json", "settings.json"} {
		testkit.Check(t, os.Truncate(filepath.Join(f.machine.State, name, file), 0))
		f.wantOnlyRemovals(file)
	}
	testkit.Check(t, os.RemoveAll(f.machine.State))
	f.wantOnlyRemovals("has no repository")
}

func TestDisableNeedsNoRoomEvenForItsLock(t *testing.T) {
	t.Parallel()
	f := enableOnSmallDisk(t)
	testkit.Check(t, os.Remove(filepath.Join(f.machine.State, ".lock")))
	f.fillDisk()
	testkit.Check(t, f.machine.Disable(t.Context(), name))
	if osfile.Exists(f.hook) {
		t.Error("the hook is still installed")
	}
}
