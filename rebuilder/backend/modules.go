package backend

import (
	"archive/zip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gomodules"
)

// importModules copies the modules from download, the go command's download cache, to the
// directory proxy, which then serves as GOPROXY for a build without a network. It verifies
// the main module's zip file against the recipe, and the other zip files against the main
// module's go.sum.
func importModules(download, proxy string, job Job) (Inputs, error) {
	inputs, err := copyModules(download, proxy)
	if err != nil {
		return nil, err
	}
	p, source := job.Recipe.Parameters, job.Recipe.Sources[0]
	mainZip := gomodules.File{Module: module.Version{Path: p["module"], Version: p["version"]}, Zip: true}.Name()
	found := false
	for _, in := range inputs {
		if in.Name != mainZip {
			continue
		}
		found = true
		if in.SHA256 != source.SHA256 || in.Size != source.Size {
			return nil, failuref(attest.FetchFailed, "zip file of %s@%s has SHA-256 %v and %d bytes, not the recipe's %v and %d",
				p["module"], p["version"], in.SHA256, in.Size, source.SHA256, source.Size)
		}
	}
	if !found {
		return nil, failuref(attest.FetchFailed, "go downloaded no zip file of %s@%s", p["module"], p["version"])
	}
	// The go command fetches the list of versions to warn of retractions. Versions after
	// the recipe's do not concern the build, so the list has just that version.
	list := filepath.Join(proxy, filepath.FromSlash(path.Dir(mainZip)), "list")
	if err := os.WriteFile(list, []byte(p["version"]+"\n"), 0o644); err != nil {
		return nil, err
	}
	sums, err := readGoSum(filepath.Join(proxy, filepath.FromSlash(mainZip)), p["module"]+"@"+p["version"]+"/go.sum")
	if err != nil {
		return nil, err
	}
	if inputs, err = removeUnusedParents(inputs, proxy, mainZip, sums); err != nil {
		return nil, err
	}
	return inputs, checkSums(inputs, mainZip, proxy, sums)
}

// removeUnusedParents deletes the files of unused parent modules from proxy, and returns
// the remaining inputs. To resolve a package of example.org/a/b, the go command also
// fetches example.org/a, which could contain the package too. Unless go.sum lists such a
// parent, it is not part of the build.
func removeUnusedParents(inputs Inputs, proxy, mainZip string, sums map[string]string) (Inputs, error) {
	var kept Inputs
	mainModule, _, _ := strings.Cut(mainZip, "/@v/")
	for _, in := range inputs {
		ext := path.Ext(in.Name)
		stem := strings.TrimSuffix(in.Name, ext)
		mod, _, _ := strings.Cut(in.Name, "/@v/")
		// A sum for the zip file keeps all files of that version. A sum for go.mod alone
		// keeps its .mod and .info files.
		inGoSum := sums[stem+".zip"] != "" || ext != ".zip" && sums[stem+".mod"] != ""
		// Keep a file that go.sum pins, and any file whose module is not a parent of the
		// main module.
		if inGoSum || !strings.HasPrefix(mainModule, mod+"/") {
			kept = append(kept, in)
			continue
		}
		if err := os.Remove(filepath.Join(proxy, filepath.FromSlash(in.Name))); err != nil {
			return nil, err
		}
	}
	return kept, nil
}

// checkSums fills in the h1 sums of all zip files, and compares the sums of dependencies with go.sum.
func checkSums(inputs Inputs, mainZip, proxy string, sums map[string]string) error {
	for i := range inputs {
		in := &inputs[i]
		if !strings.HasSuffix(in.Name, ".zip") {
			continue
		}
		sum, err := dirhash.HashZip(filepath.Join(proxy, filepath.FromSlash(in.Name)), dirhash.Hash1)
		if err != nil {
			return failuref(attest.FetchFailed, "reading %s: %w", in.Name, err)
		}
		in.Sum = sum
		if in.Name == mainZip {
			continue
		}
		switch sums[in.Name] {
		case sum:
		case "":
			return failuref(attest.BuildFailed, "go.sum of the module does not pin %s", in.Name)
		default:
			return failuref(attest.FetchFailed, "%s has sum %s, but go.sum has %s", in.Name, sum, sums[in.Name])
		}
	}
	return nil
}

// readGoSum reads the go.sum that has the name member in zipFile, and returns the sums of
// zip and mod files by their paths on a proxy. A missing go.sum is not an error, because a
// module without dependencies has none.
func readGoSum(zipFile, member string) (map[string]string, error) {
	z, err := zip.OpenReader(zipFile)
	if err != nil {
		return nil, failuref(attest.FetchFailed, "opening the module's zip file: %w", err)
	}
	defer z.Close()
	sums := map[string]string{}
	f, err := z.Open(member)
	if errors.Is(err, fs.ErrNotExist) {
		return sums, nil
	}
	if err != nil {
		return nil, failuref(attest.BuildFailed, "opening go.sum: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, gomodules.MaxSumBytes+1))
	if err != nil || len(data) > gomodules.MaxSumBytes {
		return nil, failuref(attest.BuildFailed, "go.sum is unreadable or larger than %d bytes", gomodules.MaxSumBytes)
	}
	for f := range gomodules.Sums(data) {
		sums[f.Name()] = f.Sum
	}
	return sums, nil
}

// copyModules copies the .zip, .mod and .info files of module versions from the download
// cache to proxy, and returns them sorted. It fails if they exceed the limits of package
// gomodules.
func copyModules(download, proxy string) (Inputs, error) {
	root, err := os.OpenRoot(download)
	if err != nil {
		return nil, failuref(attest.FetchFailed, "go left no download cache: %w", err)
	}
	defer root.Close()
	var inputs Inputs
	var total int64
	err = fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.Type().IsRegular() || path.Base(path.Dir(name)) != "@v" {
			return nil
		}
		switch path.Ext(name) {
		case ".zip", ".mod", ".info":
		default:
			return nil
		}
		in, err := copyModuleFile(root, name, proxy)
		if err != nil {
			return err
		}
		inputs = append(inputs, in)
		total += in.Size
		if total > gomodules.MaxBytes || len(inputs) > gomodules.MaxFiles {
			return failuref(attest.FetchFailed, "the modules exceed the limit of %d files or %d bytes", gomodules.MaxFiles, int64(gomodules.MaxBytes))
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("copying modules: %w", err)
	}
	return inputs.sorted(), nil
}

func copyModuleFile(root *os.Root, name, proxy string) (Input, error) {
	src, err := root.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return Input{}, err
	}
	defer src.Close()
	to := filepath.Join(proxy, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return Input{}, err
	}
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return Input{}, err
	}
	h := sha256.New()
	n, err := io.Copy(io.MultiWriter(dst, h), src)
	if err := errors.Join(err, dst.Close()); err != nil {
		return Input{}, err
	}
	return Input{Name: name, SHA256: attest.Digest(h.Sum(nil)), Size: n}, nil
}
