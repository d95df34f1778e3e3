package repodir_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMachinesOfEveryArchitectureGetThePackagesForAll(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	url := serve(t, dir).URL
	change(t, dir, policy.IndexApt, s, []string{deb(t, "doc", "1", "all"), deb(t, "hello", "1", "amd64"), deb(t, "rare", "1", "mips")})
	for architecture, want := range map[string][]string{
		"amd64": {"doc 1", "hello 1"}, "mips": {"doc 1", "rare 1"}, "armhf": {"doc 1"}, "riscv64": {"doc 1"}, "hurd-i386": {"doc 1"},
	} {
		if got := newAptFor(t, s, url, architecture).offers(t); !slices.Equal(got, want) {
			t.Errorf("apt on %s offers %q, want %q", architecture, got, want)
		}
	}
}

func TestAMachineOfAnUnknownArchitectureCanAskForThePackagesForAll(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "doc", "1", "all")})
	client := newAptFor(t, s, serve(t, dir).URL, "arc")
	sources := filepath.Join(client.dir, "sources.list")
	write(t, sources, strings.Replace(string(read(t, sources)), "[", "[arch=all ", 1))
	client.wantVersions(t, "doc", "1")
}

func TestAMirrorOfOneArchitectureServesThePackagesForAll(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "doc", "1", "all")})
	testkit.Check(t, os.RemoveAll(filepath.Join(dir, "dists/stable/main/binary-all")))
	newApt(t, s, serve(t, dir).URL).wantVersions(t, "doc", "1")
}

// debootstrap compares no versions, and takes the last entry of a name.
func TestTheNewestVersionIsTheLastEntryOfItsName(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	changeOpened(t, openKeeping(t, dir, "all"), s, []string{deb(t, "hello", "1.10", "all"), deb(t, "hello", "1.9", "amd64"), deb(t, "hello", "1.8", "all")})
	list := string(read(t, filepath.Join(dir, "dists/stable/main/binary-amd64/Packages")))
	got := regexp.MustCompile(`Version: .*`).FindAllString(list, -1)
	if want := []string{"Version: 1.8", "Version: 1.9", "Version: 1.10"}; !slices.Equal(got, want) {
		t.Errorf("the list has %q, want %q", got, want)
	}
}

// pathByDigest returns where clients ask for the list of an architecture that is served now.
func pathByDigest(t *testing.T, dir, architecture string) string {
	t.Helper()
	place := filepath.Join(dir, "dists/stable/main/binary-"+architecture)
	return fmt.Sprintf("%s/by-hash/SHA256/%x", place, sha256.Sum256(read(t, place+"/Packages")))
}

func TestAReplacedListStaysForADayWhateverTimeItsFileHas(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "1", "amd64")})
	first := pathByDigest(t, dir, "amd64")
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "2", "amd64")})
	longAgo := time.Unix(1e9, 0)
	testkit.Check(t, os.Chtimes(first, longAgo, longAgo))
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "3", "amd64")})
	if !osfile.Exists(first) {
		t.Fatal("a list is gone that was replaced a moment ago")
	}

	third := pathByDigest(t, dir, "amd64")
	noted := filepath.Join(dir, "dists/stable/replaced-lists.json")
	write(t, noted, regexp.MustCompile(`"\d{4}-\d\d-\d\d`).ReplaceAllString(string(read(t, noted)), `"2001-01-01`))
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "4", "amd64")})
	if osfile.Exists(first) {
		t.Error("a list is still there that was replaced long ago")
	}
	if !osfile.Exists(third) {
		t.Error("the list that has just been replaced is gone")
	}
}

// writeOldLayout writes an index whose package for all architectures is only in binary-all.
func writeOldLayout(t *testing.T, dir string, s *signer) {
	t.Helper()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "doc", "1", "all")})
	index := filepath.Join(dir, "dists/.stable/1")
	lists := map[string]string{"all": string(read(t, index+"/main/binary-all/Packages")), "amd64": ""}
	testkit.Check(t, os.RemoveAll(index))
	var release strings.Builder
	release.WriteString("Suite: stable\nCodename: stable\nDate: Fri, 18 Dec 2015 00:00:00 UTC\nAcquire-By-Hash: yes\nArchitectures: all amd64\nComponents: main\nSHA256:\n")
	for architecture, list := range lists {
		place := "main/binary-" + architecture
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(list)))
		fmt.Fprintf(&release, " %s %d %s/Packages\n", digest, len(list), place)
		write(t, filepath.Join(index, place, "Packages"), list)
		write(t, filepath.Join(dir, "dists/.stable/lists", digest), list)
		testkit.Check(t, os.Mkdir(filepath.Join(index, place, "by-hash"), 0o755))
		testkit.Check(t, os.Symlink("../../../../lists", filepath.Join(index, place, "by-hash/SHA256")))
	}
	write(t, index+"/Release", release.String())
	s.sign(t, index+"/Release")
}

func TestARunWithoutAChangeReplacesTheOldLayoutAndKeepsItsClients(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	writeOldLayout(t, dir, s)
	client := newAptFor(t, s, serve(t, dir).URL, "s390x")
	if out, err := client.run(t, "update"); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	oldList := pathByDigest(t, dir, "amd64")

	if change(t, dir, policy.IndexApt, s, nil) == "" {
		t.Fatal("the old layout stays")
	}
	client.wantVersions(t, "doc", "1")
	change(t, dir, policy.IndexApt, s, []string{deb(t, "doc", "2", "all")})
	client.wantVersions(t, "doc", "2")
	if !osfile.Exists(oldList) {
		t.Error("a client with the old index cannot get its list")
	}
	if osfile.Exists(filepath.Join(dir, "dists/.stable/lists")) {
		t.Error("the shared lists of the old layout are never deleted")
	}
}
