package submit

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// maxUploads is the maximum total size, in bytes, of the files that coordinators accept
// with one request.
const maxUploads = 1 << 30

// sourcesBeside returns the files to upload for the sources of r that have no URL. It looks
// for them in the directory of the file at recipePath. A missing file is returned too,
// because the coordinators may already have it. If a source is the list of the build
// environment's packages, it adds the archive indexes that the list names, from cacheDir.
func sourcesBeside(recipePath string, r attest.Recipe, cacheDir string) ([]publisher.File, error) {
	if !takesUploads(r) {
		return nil, nil
	}
	sources := slices.DeleteFunc(slices.Clone(r.Sources), func(s attest.Source) bool { return len(s.URLs) > 0 })
	if err := checkUploadSize(sources); err != nil {
		return nil, err
	}
	var files []publisher.File
	for _, s := range sources {
		f, err := sourceIn(directoryOf(recipePath), s.Name, s)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
		// pacman packages have their own signatures, so their build environment names no
		// index.
		if s.Name == buildenv.SourceName && r.Backend != "archlinux" {
			indexes, err := indexesOf(f, cacheDir)
			if err != nil {
				return nil, err
			}
			files = append(files, indexes...)
		}
	}
	return files, nil
}

// takesUploads reports whether rebuilders get the sources of r that have no URL from the
// coordinators. They download a Go module from their proxy instead.
func takesUploads(r attest.Recipe) bool { return r.Backend != "golang" }

// directoryOf returns the directory of a recipe or a .dsc, or "." if it is read from a
// pipe.
func directoryOf(recipe string) string {
	if userfile.IsPiped(recipe) {
		return "."
	}
	return filepath.Dir(recipe)
}

func checkUploadSize(sources []attest.Source) error {
	remaining := int64(maxUploads)
	for _, s := range sources {
		remaining -= s.Size
		if remaining < 0 {
			return failure.Advise(failure.Usagef("with %s, the sources to upload have more than %d MiB", s.Name, maxUploads>>20), "give large files a URL")
		}
	}
	return nil
}

// sourceIn returns the file called fileName in dir as the upload for s, after checking its
// size and digest. If the file does not exist, sourceIn succeeds, and File.absent holds the
// error to report if the upload turns out to be needed.
//
// The recipe may come from an untrusted party, and may name a secret file. So symlinks
// cannot lead out of dir, and errors do not reveal the file's real size and digest, with
// which a recipe could get it uploaded.
func sourceIn(dir, fileName string, s attest.Source) (publisher.File, error) {
	f := publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size}, Path: filepath.Join(dir, fileName), IsSource: true}
	if s.Size == 0 && s.SHA256 != attest.SHA256(nil) {
		return f, failure.Usagef("source %q has the size 0, but not the SHA-256 of an empty file", s.Name)
	}
	same, err := hasFile(dir, fileName, f.RepositoryFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.Absent = failure.Advise(failure.Usagef("source %q has no URL, there is no file %s, and the coordinators do not have it", s.Name, f.Path),
			"put the file there, or give the source a URL")
	case err != nil:
		return f, failure.Usagef("source %q: reading it in %s: %w", s.Name, dir, err)
	case !same:
		return f, failure.Advise(failure.Usagef("source %q: %s does not have the expected %d bytes with SHA-256 %v", s.Name, f.Path, s.Size, s.SHA256),
			"replace the file, or fix the recipe with the output of sha256sum and wc -c")
	}
	return f, nil
}

// hasFile reports whether name is a regular file below dir with the size and digest in
// want.
func hasFile(dir, name string, want bus.RepositoryFile) (bool, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return false, err
	}
	defer root.Close()
	if info, err := root.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() != want.Size {
		return false, err
	}
	f, err := root.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	digest, _, err := osfile.ReadDigest(f)
	return digest == want.SHA256, err
}

// indexesOf returns the signed archive indexes that the build environment in list names,
// because rebuilders need them too. It looks for them in cacheDir, which has them if the
// environment was made on this machine.
func indexesOf(list publisher.File, cacheDir string) ([]publisher.File, error) {
	if list.Absent != nil {
		return nil, failure.Advise(failure.Usagef("source %q has no URL, and there is no file %s", buildenv.SourceName, list.Path),
			"put the file there; it lists other files that the rebuilders need")
	}
	data, err := userfile.ReadFile(list.Path, buildenv.MaxList)
	if err != nil {
		return nil, err
	}
	l, err := buildenv.Parse(data)
	if err != nil {
		return nil, failure.Usagef("%s: %w", list.Path, err)
	}
	var files []publisher.File
	for _, x := range l.Indexes {
		for _, named := range append([]buildenv.PackageList{{File: x.Release, Name: "InRelease"}}, x.Lists...) {
			if named.Size == 0 {
				continue
			}
			s := attest.Source{Name: x.Archive + "/" + named.Name, SHA256: named.SHA256, Size: named.Size}
			f, err := sourceIn(cacheDir, s.SHA256.String(), s)
			if err != nil {
				return nil, err
			}
			if f.Absent != nil {
				f.Absent = failure.Advise(failure.Usagef("%s names the index %s, which the coordinators do not have", list.Path, s.Name), "put it at %s", f.Path)
			}
			files = append(files, f)
		}
	}
	return files, nil
}

// localPath returns the path in the first URL of a source that has only file URLs, or "".
func localPath(s attest.Source) string {
	path := ""
	for _, from := range slices.Backward(s.URLs) {
		u, err := url.Parse(from)
		if err != nil || u.Scheme != "file" {
			return ""
		}
		path = u.Path
	}
	return path
}

// uploadLocalSources adds the sources of r that have only file URLs to the files that r
// uploads, and removes their URLs, so that no path of this machine enters the log. r is the
// request for s.
//
// A source that cannot be uploaded keeps a URL that the user has written, for rebuilders
// that can read it. For a .dsc without --url-base, such a source is an error.
func (c *Client) uploadLocalSources(s Source, r *Request) error {
	remaining := int64(maxUploads)
	for _, f := range r.Files {
		remaining -= f.Size
	}
	sources := slices.Clone(r.Statement.Recipe.Sources)
	for i, source := range sources {
		path := localPath(source)
		if path == "" {
			continue
		}
		f, err := localCopy(s.Name, path, source, remaining)
		switch {
		case err == nil:
			sources[i].URLs = nil
			r.Files = append(slices.Clip(r.Files), f)
			remaining -= f.Size
		case recipe.IsDSC(s.Name) && s.Debian.URLBase == "":
			return failure.Advise(failure.Usagef("%s cannot be uploaded: %w", path, err), "put the files on a web server, and pass its URL with --url-base")
		default:
			c.Progress.Warnf("only rebuilders that can read %s can build it; for other rebuilders, provide a download URL. It is not uploaded: %v", path, err)
		}
	}
	r.Statement.Recipe.Sources = sources
	return nil
}

// localCopy returns the file at path as the upload for s, if it has at most limit bytes.
// name is the recipe or the .dsc that lists s. A recipe chooses the path itself, so the file
// must be below the recipe's directory. The files of a .dsc may be symlinks to other
// directories, as Debian's tools make them.
func localCopy(name, path string, s attest.Source, limit int64) (publisher.File, error) {
	if s.Size > limit {
		return publisher.File{}, fmt.Errorf("a request may upload %d MiB", maxUploads>>20)
	}
	dir, err := filepath.Abs(directoryOf(name))
	if err != nil {
		return publisher.File{}, err
	}
	if recipe.IsDSC(name) {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return publisher.File{}, err
		}
		dir = filepath.Dir(path)
	}
	relative, err := filepath.Rel(dir, path)
	if err != nil || !filepath.IsLocal(relative) {
		return publisher.File{}, fmt.Errorf("it is not below %s", dir)
	}
	f, err := sourceIn(dir, relative, s)
	if f.Absent != nil {
		return publisher.File{}, errors.New("it is not on this machine")
	}
	return f, err
}
