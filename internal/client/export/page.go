package export

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const (
	// the page at the top of WebDir that redirects to the installation page
	forwarderFile = "index.html"
	maxPageFile   = evidence.MaxTrust // bytes; the trust file is the largest
)

var (
	// pageFile matches the base names that an export gives to the files in installDir.
	pageFile = regexp.MustCompile(`^(index\.html|trust\.json|RPM-GPG-KEY-.+|.+\.(asc|pgp|pref|repo|sources))$`)
	// forwarding matches the line of forward.html that leads to the installation page.
	forwarding = regexp.MustCompile(`<meta http-equiv="refresh" content="0; url=[^"]*/install/index\.html">`)
	// keysComment captures the [version] in a .sources file, in a pin, or in a key file for rpm.
	keysComment = regexp.MustCompile(`(?m)^(?:#|Comment:) Keys: ([\d.]+)$`)
)

// Page is an installation page with its downloads. It is the web page that [Trust] exports,
// which tells users how to add the repositories and gives them the keys.
type Page struct {
	URL    string // where the export expects the content of [WebDir]
	Policy uint64 // the serial number of the newest policy in the page's trust file

	files  []File // named relative to [WebDir]
	newest *policy.Version
	// revoked has the fingerprints of the export's revoked keys, most of which the page omits.
	revoked []string
}

// Newest returns the newest policy in the page's trust file.
func (p *Page) Newest() *policy.Version { return p.newest }

// ReadPage returns the installation page of the export in dir.
func ReadPage(dir string) (*Page, error) {
	m, err := readManifest(dir)
	if err != nil {
		return nil, err
	}
	if len(m.Site.Locations) == 0 || !slices.Contains(m.Files, WebDir+installDir+trustFile) {
		return nil, failure.Advise(failure.Usagef("%s has no exported installation page", dir),
			"on the server, run reprosign trust export with --url and the address of your repository")
	}
	const copyAgain = "export again, or copy the whole directory again"
	p := &Page{URL: m.Site.web()}
	for _, exported := range m.Files {
		name, isWeb := strings.CutPrefix(exported, WebDir)
		if !isWeb || !filepath.IsLocal(name) {
			continue
		}
		if err := p.read(filepath.Join(dir, WebDir), name); err != nil {
			return nil, failure.Advise(err, copyAgain)
		}
	}
	p.revoked, err = readRevoked(dir, m)
	if err != nil {
		return nil, failure.Advise(err, copyAgain)
	}
	return p, nil
}

// read adds the file with the given name below dir to p.
func (p *Page) read(dir, name string) error {
	data, err := userfile.ReadFile(filepath.Join(dir, name), maxPageFile)
	if err != nil {
		return err
	}
	p.files = append(p.files, File{name, data})
	if name != installDir+trustFile {
		return nil
	}
	trust, err := evidence.ParseTrust(data)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	newest, _, err := trust.Pinned()
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	p.Policy = newest.Serial
	p.newest = newest
	return nil
}

// CopyTo replaces the installation page in site, which is a copy of a web server's
// directory, and deletes the old page's downloads that p does not have. If site has a
// top-level index.html that no export wrote, CopyTo keeps it and reports true.
//
// Unless force is set, CopyTo changes nothing if the page in site is newer than p, or is
// not from an export. An older page would give new users keys that have since been replaced
// or revoked.
func (p *Page) CopyTo(site string, force bool) (hasOwnIndex bool, err error) {
	served, err := listPageFiles(site)
	if err != nil {
		return false, err
	}
	if len(served) > 0 && !force {
		if err := p.checkMayReplace(site, served); err != nil {
			return false, err
		}
	}
	root, err := openDirectory(site)
	if err != nil {
		return false, err
	}
	defer root.Close()
	index, err := root.ReadFile(forwarderFile)
	hasOwnIndex = !errors.Is(err, fs.ErrNotExist) && !forwarding.Match(index)
	for _, name := range served {
		if err := root.Remove(name); err != nil {
			return false, err
		}
	}
	for _, f := range p.files {
		if f.Name == forwarderFile && hasOwnIndex {
			continue
		}
		if err := f.write(root, true); err != nil {
			return false, err
		}
	}
	return hasOwnIndex, nil
}

// listPageFiles returns the files in the installDir of site that an export could have written.
func listPageFiles(site string) (names []string, _ error) {
	entries, err := os.ReadDir(filepath.Join(site, installDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if !entry.IsDir() && pageFile.MatchString(entry.Name()) {
			names = append(names, installDir+entry.Name())
		}
	}
	return names, nil
}

// checkMayReplace returns an error unless the named files of site are an exported page that is no newer than p.
func (p *Page) checkMayReplace(site string, names []string) error {
	if !slices.Contains(names, installDir+trustFile) {
		return failure.Advise(fmt.Errorf("the host has %s, which is not from reprosign trust export", names[0]),
			"check the path in --remote; to replace such files in %s, pass --force", installDir)
	}
	hostPage, err := readServedPage(site, names)
	if err != nil {
		return failure.Advise(fmt.Errorf("reading the host's page: %w", err), "find out who has changed the page, and pass --force to replace it")
	}
	const exportAgain = "export again on the server, and upload that export; if the host's page is wrong, pass --force"
	if hostPage.Policy > p.Policy {
		return failure.Advise(fmt.Errorf("the host's page has policy %d, and this export has only policy %d", hostPage.Policy, p.Policy), exportAgain)
	}
	if theirs, ours := hostPage.keysVersion(), p.keysVersion(); hostPage.Policy == p.Policy && theirs.after(ours) {
		return failure.Advise(fmt.Errorf("the host's page has version %v of the keys, and this export has only version %v", theirs, ours), exportAgain)
	}
	offered, _ := listKeys(p.files)
	_, revoked := listKeys(hostPage.files)
	if key, found := firstInBoth(offered, revoked); found {
		return failure.Advise(fmt.Errorf("the host's page has a revocation of key %s, which this export lacks", key),
			"pass the revoked certificate with --certificate; if the host's page is wrong, pass --force")
	}
	return nil
}

// readServedPage returns the page that consists of the named files of site.
func readServedPage(site string, names []string) (*Page, error) {
	p := new(Page)
	for _, name := range names {
		if err := p.read(site, name); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// keysVersion returns the highest version that a file of p states. It rises when a key is extended or
// revoked. The files for pacman state no version.
func (p *Page) keysVersion() version {
	var highest version
	for _, f := range p.files {
		match := keysComment.FindSubmatch(f.Data)
		if match == nil {
			continue
		}
		if v, err := parseVersion(string(match[1])); err == nil && v.after(highest) {
			highest = v
		}
	}
	return highest
}
