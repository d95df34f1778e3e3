package gitsource

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// MaxInputs is how many inputs a build file (.reprosign.yaml) may have. An input is a file
// that rebuilders download before the build, given by its URL and SHA-256. Each Git LFS
// object of a source needs one.
const MaxInputs = 128

// serverPlaceholder stands for the host name in the suggested URL of a file that the user
// has to upload.
const serverPlaceholder = "SERVER"

// missingLFSError reports that the build file has no inputs for some Git LFS objects.
type missingLFSError struct {
	objects    []LFSObject
	commit     string
	inputs     int    // number of inputs that the build file has
	repository string // the repository's public address, or empty if unknown
}

// Error implements error.
func (m *missingLFSError) Error() string {
	text := fmt.Sprintf("%q is a Git LFS pointer, and no input of the build file has its SHA-256", m.objects[0].path)
	if further := len(m.objects) - 1; further > 0 {
		text += ", nor the SHA-256 of " + words.Count(further, "other pointer")
	}
	return text
}

func (m *missingLFSError) fitsBuildFile() bool { return m.inputs+len(m.objects) <= MaxInputs }

// LinesToPaste returns the YAML lines that add the missing inputs to the build file, or nil
// if they would exceed [MaxInputs].
func (m *missingLFSError) LinesToPaste() []string {
	if !m.fitsBuildFile() {
		return nil
	}
	var lines []string
	if m.inputs == 0 {
		lines = append(lines, "inputs:")
	}
	for _, o := range m.objects {
		// Names must differ, and two files of the tree may have the same name.
		lines = append(lines, fmt.Sprintf("  - name: lfs-%.16s", o.SHA256), "    url: "+m.urlOf(o), "    sha256: "+o.SHA256.String())
	}
	return lines
}

// urlOf returns the URL at which the repository's forge serves o. For an unknown forge or
// an object of a submodule, it returns a URL with [serverPlaceholder].
func (m *missingLFSError) urlOf(o LFSObject) string {
	file := (&url.URL{Path: o.path}).EscapedPath()
	if files := m.filesAtForge(); files != "" && !o.inSubmodule {
		return files + file
	}
	return "https://" + serverPlaceholder + "/" + file
}

// filesAtForge returns the base URL at which the repository's forge serves the commit's
// files, with LFS pointers resolved. It returns "" if the host is not a known forge.
func (m *missingLFSError) filesAtForge() string {
	a, _ := parseAddress(m.repository)
	host, _, _ := strings.Cut(a.host, ":")
	if a.scheme == "https://" {
		host = a.host // keep the port only for https; an ssh port is not the web server's
	}
	repository := "https://" + path.Join(host, strings.TrimSuffix(a.path, ".git"))
	switch {
	case host == "github.com":
		return repository + "/raw/" + m.commit + "/"
	case strings.HasPrefix(host, "gitlab.") || host == "salsa.debian.org":
		return repository + "/-/raw/" + m.commit + "/"
	case host == "codeberg.org":
		return repository + "/media/commit/" + m.commit + "/"
	}
	return ""
}

// adviseOnLFS adds the next steps to an error about missing inputs. It returns other errors as they are.
func adviseOnLFS(err error, repository, subdirectory string) error {
	m, ok := errors.AsType[*missingLFSError](err)
	if !ok {
		return err
	}
	m.repository = repository
	if !m.fitsBuildFile() {
		return failure.Advise(err, "a build file has at most %d inputs, and this tree would need %d; move small files out of Git LFS, or pack the files into one archive",
			MaxInputs, m.inputs+len(m.objects))
	}
	prerequisite := "push commit " + m.commit + " unchanged, since the URLs name it"
	if m.filesAtForge() == "" || slices.ContainsFunc(m.objects, func(o LFSObject) bool { return o.inSubmodule }) {
		prerequisite = "put the files on a web server that the rebuilders can reach, and write its name in place of " + serverPlaceholder
	}
	place := path.Join(subdirectory, ".reprosign.yaml")
	if m.inputs > 0 {
		place = "the inputs in " + place
	}
	// The outer advice is printed first. The inner advice comes last, so that the lines to
	// paste follow it.
	return failure.Advise(failure.Advise(err, "add these lines to %s, then commit and tag again:", place), "%s", prerequisite)
}
