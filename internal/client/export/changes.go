package export

import (
	"bytes"
	"html"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// anyVersion matches a [version] of the keys in an exported file, such as
// 3.20250101120000.1650.
var anyVersion = regexp.MustCompile(`\d+\.\d{14}\.\d+`)

// previousExport is the directory of an export, before the next export replaces its files.
// Comparing the two tells the admins what they must do: announce new installation commands
// to users, or commit a keyring directory (a [TagKeyring]) to their Git repository again.
type previousExport string

// read returns the content of a file. It returns nil if the file cannot be read, which thus counts as new.
func (dir previousExport) read(name string) []byte {
	data, _ := userfile.ReadFile(filepath.Join(string(dir), name), maxPageFile)
	return data
}

// markChanges sets the fields of r.Web that report what differs from the export in dir.
func (dir previousExport) markChanges(r *Exported) {
	r.Web.HasNewLines = !dir.hasLines(r.Web.Offers)
	for i := range r.Web.Commit {
		k := &r.Web.Commit[i]
		k.HasChanged = !dir.hasKeyringFiles(k.Dir, r.Files) || !dir.hasArchives(k.Dir+trustFile, &r.Policy.Policy)
		k.HasNewRPM = k.HasRPM && dir.read(k.Dir+keyringSpec) == nil
		k.HasNewOwner = len(k.Others) > 0 && dir.hasOtherOwner(k)
	}
}

// hasOtherOwner reports whether the previous export has a build script for k that does not
// name k.Owner as the one product that builds the keyring package.
func (dir previousExport) hasOtherOwner(k *TagKeyring) bool {
	script := dir.read(k.Dir + "build")
	return script != nil && !bytes.Contains(script, []byte("\nowner="+k.Owner+"\n"))
}

// hasLines reports whether the previous installation page already shows the installation
// commands (the fields Install and Zypper) of all offers, the repositories on the new page.
func (dir previousExport) hasLines(offers []Offer) bool {
	page := html.UnescapeString(string(dir.read(WebDir + installDir + "index.html")))
	for _, o := range offers {
		for _, line := range slices.Concat(o.Install, o.Zypper) {
			if !strings.Contains(page, ">"+line+"<") {
				return false
			}
		}
	}
	return true
}

// hasKeyringFiles reports whether those of files that are in keyringDir have the same
// content in the previous export. It ignores the trust file and the version of the keys,
// because every policy changes them.
func (dir previousExport) hasKeyringFiles(keyringDir string, files []File) bool {
	for _, f := range files {
		if !strings.HasPrefix(f.Name, keyringDir) || f.Name == keyringDir+trustFile {
			continue
		}
		if !bytes.Equal(withoutVersions(dir.read(f.Name)), withoutVersions(f.Data)) {
			return false
		}
	}
	return true
}

func withoutVersions(data []byte) []byte { return anyVersion.ReplaceAll(data, nil) }

// hasArchives reports whether the named trust file gives each Git suite the same package
// archives as current does. The archives are what a project's CI build needs from that
// file.
func (dir previousExport) hasArchives(name string, current *policy.Policy) bool {
	trust, err := evidence.ParseTrust(dir.read(name))
	if err != nil {
		return false
	}
	former, _, err := trust.Pinned()
	if err != nil {
		return false
	}
	return reflect.DeepEqual(archivesBySuite(&former.Policy), archivesBySuite(current))
}

// archivesBySuite returns the package archives of each suite that releases Git tags.
func archivesBySuite(p *policy.Policy) map[string][]policy.Archive {
	archives := map[string][]policy.Archive{}
	for _, suite := range p.Suites {
		if slices.Contains(suite.Backends, attest.GitBackend) {
			archives[suite.Name] = p.SuiteArchives(&suite)
		}
	}
	return archives
}
