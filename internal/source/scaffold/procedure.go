package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

var (
	// releaseFile matches RELEASING.md and prepare-release, but no source file and no notes of one version.
	releaseFile = regexp.MustCompile(`(?i)\A[a-z_.-]*releas[a-z_-]*(\.(sh|bash|py|pl|[cm]?js|md|rst|txt|adoc))?\z`)
	// distScript matches make-distcheck.sh and mkdist.
	distScript = regexp.MustCompile(`\A(make|mk|create|build)?[_-]?(dist(check|rib)?|tarballs?|tgz)(\.(sh|bash))?\z`)
	// releaseNotes matches the paths to skip: release notes, histories, tests and vendored
	// code.
	releaseNotes = regexp.MustCompile(`(?i)notes|releases|history|(\A|/)(test\w*|vendor)/`)
	// upload matches the steps of CI that attach files to a release.
	upload = regexp.MustCompile(`(?m)^(artifacts:|[^#\n]*(\b(gh|glab|hub) release (create|upload)|action-gh-release|upload-release-a|/release-action|` +
		`upload-rust-binary|action-automatic-releases|provider: *releases|release-cli|cibuildwheel|goreleaser))`)
	// packing matches the commands that make an archive.
	packing = regexp.MustCompile(`\bgit archive\b|\btar +(-?[a-zA-Z]*c[a-zA-Z]* |.*( -c|--create))|\bzip +-|\b7za? +a\b|make_archive`)
	// download matches lines that download, unpack or verify third-party files.
	download = regexp.MustCompile(`(?m)^.*(://|\b(wget|unzip)\b|\btar +-?\w*x|sum +(-c|--check)).*`)
)

// ciFiles returns the paths of CI configuration files, some of which may not exist.
func (t *tree) ciFiles() []string {
	return append(t.list(".github/workflows", "*.y*ml"), gitLabFile, ".circleci/config.yml", ".travis.yml", "appveyor.yml", ".appveyor.yml")
}

// releaseFiles returns the paths of the files whose names suggest scripts or instructions
// for a release.
func (t *tree) releaseFiles() []string {
	var names []string
	for _, name := range slices.Concat(t.find("*[Rr]eleas*", "*RELEAS*", "*dist*", "*tarball*", "*tgz*"), t.list(".github", "*"), t.list(".ci", "*")) {
		// Keep a file that matches releaseFile or distScript, unless it matches releaseNotes.
		if base := path.Base(name); !releaseFile.MatchString(base) && !distScript.MatchString(base) || releaseNotes.MatchString(name) {
			continue
		}
		if info, err := fs.Stat(t.Tree, name); err == nil && info.Size() <= MaxFile { // else it is a program or data
			names = append(names, name)
		}
	}
	return names
}

// texts returns the concatenated text of the named files. Unlike [tree.code], it keeps
// lines that begin with #, which can be a shell prompt in instructions.
func (t *tree) texts(names []string) string {
	var all strings.Builder
	for _, name := range names {
		all.WriteString(t.text(name) + "\n")
	}
	return all.String()
}

// releaseScripts returns the text of the CI files and of [tree.releaseFiles], which may
// describe how a release is made.
func (t *tree) releaseScripts() string { return t.code(t.ciFiles()...) + t.texts(t.releaseFiles()) }

// procedure describes how a project has published its releases so far, as guessed from its
// CI files and release scripts. A generated build file follows it where possible, and warns
// of the rest.
type procedure struct {
	// uploads has FILE:LINE of the first upload step in each CI file that has one and does
	// not already run reprosign.
	uploads []string
	// packer is the first script or instruction that makes an archive by itself, or "".
	packer string
	// text is the content of the CI files with uploads, and of the release scripts and
	// instructions, without lines about downloads.
	text string
}

func readProcedure(t *tree) procedure {
	var p procedure
	var publishing []string
	for _, name := range t.ciFiles() {
		text := t.text(name)
		if at := upload.FindStringIndex(text); at != nil && !strings.Contains(text, "reprosign ") {
			p.uploads = append(p.uploads, fmt.Sprintf("%s:%d", name, 1+strings.Count(text[:at[0]], "\n")))
			publishing = append(publishing, name)
		}
	}
	files := t.releaseFiles()
	if at := slices.IndexFunc(files, func(name string) bool { return packing.MatchString(t.code(name)) }); at >= 0 {
		p.packer = files[at]
	}
	p.text = download.ReplaceAllString(t.code(publishing...)+t.texts(files), "")
	return p
}

// checksumsEnding matches the extension of a per-file checksum, and checksumsName the name
// of a checksum list for all files.
var (
	checksumsEnding = regexp.MustCompile(`(?i)(?:\.(?:t?gz|xz|bz2|zst|zip)|\$\w+|[}*])"?(\.sha256(?:sum)?(?:\.txt)?)(?:[\s"'` + "`" + `]|\z)`)
	checksumsName   = regexp.MustCompile(`(?m)(?:sha256sum|shasum -a ?256) .*(?:>|\| *tee) *"?(?:\S*/)?((?i:sha256|checksum)[\w.-]{0,40})"?\s*$`)
)

// checksums returns the value for the build file's setting checksums, such as SHA256SUMS or
// *.sha256, or "" if it finds no SHA-256 checksum file in the procedure.
func (p procedure) checksums() string {
	if ending := group(checksumsEnding, p.text); ending != "" {
		return "*" + ending
	}
	return group(checksumsName, p.text)
}

// products are kinds of published files. They are recognized by file names, because the
// name of a system alone would also match test jobs.
var products = []struct {
	name    string
	pattern *regexp.Regexp
}{
	{"programs for Linux", regexp.MustCompile(`(?i)\.AppImage|linux[-_](x86|x64|amd64|aarch64|arm|musl)|unknown-linux|GOOS\W+linux`)},
	{"programs for macOS", regexp.MustCompile(`(?i)\.dmg\b|darwin|(macos|osx)[-_](x86|x64|amd64|arm64|universal)`)},
	{"programs for Windows", regexp.MustCompile(`(?i)\.(exe|msi|dll)\b|[-_]win(32|64)|windows[-_](x86|x64|amd64|msvc)|GOOS\W+windows`)},
	{"deb or rpm packages", regexp.MustCompile(`\.(deb|rpm)\b`)},
	{"the archives of goreleaser", regexp.MustCompile(`goreleaser`)},
	{"compiled wheels", regexp.MustCompile(`cibuildwheel`)},
	{"further archives", regexp.MustCompile(`(?i)[-_](docs?|html|manual|vendor(ed)?|bin|amalgamation)([-_]\S*)?\.(tar|tgz|zip)|\.(7z|pyz)\b`)},
	{"checksums other than SHA-256", regexp.MustCompile(`\b(sha512|sha1|md5|b2)sum\b`)},
}

// describeIgnored returns a sentence about the products that CI seems to upload, or "" if
// there are none.
func (p procedure) describeIgnored() string {
	var names []string
	for _, product := range products {
		if product.pattern.MatchString(p.text) {
			names = append(names, product.name)
		}
	}
	if p.uploads == nil || names == nil {
		return ""
	}
	return "the upload in " + words.And(p.uploads) + " is ignored: it seems to publish " + words.And(names)
}

// applyProcedure takes the setting checksums from p, and warns of other files that p may
// publish.
func (d *draft) applyProcedure(p procedure) {
	d.checksums = cmp.Or(p.checksums(), d.checksums)
	if p.packer != "" {
		d.omitf("left out: the steps of %q, which packs archives; the archives may contain other files than this build makes, so copy what it does into command", p.packer)
	}
	if text := p.describeIgnored(); text != "" {
		d.omitf("%s; only what you add to command and outputs is rebuilt and signed", text)
	} else if p.uploads != nil {
		d.warnf("the upload in %s is not translated; check that the release has the same files", words.And(p.uploads))
	}
}
