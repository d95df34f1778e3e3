package export

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

const aptSourcesDir = "/etc/apt/sources.list.d/"

// IsApt reports whether the offer, a repository on the installation page, is for apt.
func (o Offer) IsApt() bool { return o.Format == policy.IndexApt }

// SourcesFile returns the name of apt's .sources file, which contains the repository's
// address and its keys.
func (o Offer) SourcesFile() string { return o.stem + ".sources" }

// ListFile returns the name of the one-line .list file that replaces [Offer.SourcesFile]
// for apt before 2.3.10.
func (o Offer) ListFile() string { return o.stem + ".list" }

// UnattendedFile returns the path of the file that the command in Offer.Unattended writes.
// The name ends in .conf, because apt otherwise ignores a file there whose name has a dot.
func (o Offer) UnattendedFile() string { return "/etc/apt/apt.conf.d/51" + o.stem + ".conf" }

// binaryKeyFile returns the name of the download that has the keys for [Offer.ListFile].
func (o Offer) binaryKeyFile() string { return o.stem + ".pgp" }

// completeForApt returns o with the shell commands for apt's users. downloads is the URL of
// the page's files. The commands add a source only after a complete download.
func (p *packages) completeForApt(o Offer, downloads string) Offer {
	installPackages := o.installLines("apt update && apt install")
	o.Install = []string{
		allOf(
			o.downloadWithPin(downloads, o.SourcesFile()),
			"install -m644 "+o.SourcesFile()+" "+aptSourcesDir,
			removeIfUnreadable(aptSourcesDir+o.SourcesFile()),
		),
	}
	o.Install = append(o.Install, installPackages...)

	// apt before 2.3.10 needs the keys in a file of their own. The keyring package updates that file, but
	// never ListFile, so no version of the package can give such an apt an entry that it cannot read.
	entry := fmt.Sprintf("deb [signed-by=%s] %s %s main", o.AptKeyring, o.URL, o.PublishedAs)
	o.OldApt = []string{
		allOf(
			o.downloadWithPin(downloads, o.binaryKeyFile()),
			"install -D -m644 "+o.binaryKeyFile()+" "+o.AptKeyring,
			// Record the version of the keys, so that an older keyring package does not
			// replace them.
			writeLine("# Keys: "+p.leastVersion().String(), o.AptKeyring+".version"),
			writeLine(entry, aptSourcesDir+o.ListFile()),
			removeIfUnreadable(aptSourcesDir+o.ListFile()),
		),
	}
	o.OldApt = append(o.OldApt, installPackages...)
	o.Unattended = writeLine(`Unattended-Upgrade::Origins-Pattern:: "`+o.originPattern()+`";`, o.UnattendedFile())
	return o
}

// removeIfUnreadable returns a command that removes a file of sources unless apt can read all its sources.
// A single bad entry stops every apt command. An entry is bad if apt is too old for it, if it
// conflicts with another entry, or if the web server has sent an error page in its place.
func removeIfUnreadable(file string) string {
	return "{ apt-get indextargets >/dev/null || rm -v " + file + "; }"
}

// patternSyntax matches the characters that might have a meaning in apt.conf or in a
// pattern of unattended-upgrades.
var patternSyntax = regexp.MustCompile(`[^\w.:/+~-]`)

// originPattern returns the pattern by which unattended-upgrades recognizes the repository. It uses the
// host and the codename, because an index need not have an Origin, and apt rejects a change of that field.
func (o Offer) originPattern() string {
	var host string
	if address, err := url.Parse(o.URL); err == nil {
		host = address.Hostname()
	}
	// A question mark matches any character.
	return "site=" + host + ",n=" + patternSyntax.ReplaceAllString(o.PublishedAs, "?")
}

// addAptFiles adds to dir the files that the commands for apt download.
func (p *packages) addAptFiles(to *collection, dir string, o Offer) {
	p.addSourcesFile(to, dir, o)
	p.addPinFile(to, dir, o)
	to.add(dir+o.binaryKeyFile(), p.keyringOf(o.Keys).binary())
}

// addSourcesFile adds apt's entry for a repository to a directory. The entry contains the keys.
func (p *packages) addSourcesFile(to *collection, dir string, o Offer) {
	// In a field of several lines, each line is indented and a dot stands for an empty line.
	var signedBy strings.Builder
	for line := range strings.Lines(string(p.armoredKeys(o))) {
		fmt.Fprintf(&signedBy, "\n %s", cmp.Or(strings.TrimSpace(line), "."))
	}
	to.render(dir+o.SourcesFile(), "sources", struct {
		Offer
		Version  version
		SignedBy string
	}{o, p.leastVersion(), signedBy.String()})
}

// writeLine returns a command that replaces the content of file with line.
func writeLine(line, file string) string { return words.Shell("echo", line) + " >" + file }
