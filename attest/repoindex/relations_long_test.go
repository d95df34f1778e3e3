//go:build long

package repoindex_test

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
)

var (
	perField    = flag.Int("relations.each", 5, "packages that are downloaded for each field of the relations")
	largestFile = flag.Int64("relations.size", 300<<10, "bytes of the largest one")
)

// sampleByField chooses packages at random, some for each field that any has.
func sampleByField(all []repoindex.Entry) (sample []repoindex.Entry) {
	chosen := map[string]int{}
	for _, i := range rand.Perm(len(all)) {
		for line := range strings.Lines(all[i].Relations) {
			if name, _, _ := strings.Cut(line, ":"); chosen[name] < *perField && all[i].Size <= *largestFile {
				chosen[name]++
				sample = append(sample, all[i])
				break
			}
		}
	}
	return sample
}

func TestLongDebianListsTheRelationsOfItsPackages(t *testing.T) {
	t.Parallel()
	release, open := debian(t, "gz", "main")
	var all []repoindex.Entry
	err := release.Read(open, func(string) bool { return true }, func(e repoindex.Entry) error {
		all = append(all, e)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	site, _ := debianMirror(t)
	sample := sampleByField(all)
	var compared atomic.Int64
	var downloads errgroup.Group
	downloads.SetLimit(4)
	for _, e := range sample {
		downloads.Go(func() error {
			file := filepath.Join(t.TempDir(), "package")
			if exec.CommandContext(t.Context(), "/usr/lib/apt/apt-helper", "download-file", site+"/"+e.File, file, "SHA256:"+e.SHA256.String()).Run() != nil {
				t.Logf("the mirror does not serve %s", e.File)
				return nil //nolint:nilerr // enough others must be there
			}
			data, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			if own, err := packaging.Relations(bytes.NewReader(data), e.Size, packaging.Deb); err != nil || string(own) != e.Relations {
				t.Errorf("%s: %v; the package has\n%sand the list\n%s", e.File, err, own, e.Relations)
			}
			compared.Add(1)
			return os.Remove(file)
		})
	}
	t.Logf("chose %d of %d packages", len(sample), len(all))
	if err := downloads.Wait(); err != nil || compared.Load() < int64(*perField) {
		t.Errorf("only %d were compared: %v", compared.Load(), err)
	}
}
