// Package enrol generates the shell commands with which users add a repository to their
// machine and enable the package check of reprosign-verify. reprosign trust export and the
// dashboard both show them.
package enrol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// repositoryURL is the shell expression for the repository's URL, which the policy does not
// contain. The shell refuses to run a command with this expression while the variable is
// empty.
const repositoryURL = `"${repository:?}"`

// Instructions are the setup instructions for all repositories of a policy.
type Instructions struct {
	// Checksum is a sentence with the checksum of the trust file, the file with the policy
	// that users trust. reprosign-verify enable prints the same sentence, so that users can
	// compare the two.
	Checksum     string
	Repositories []Repository // one for each index of the policy
}

// Checkable returns the repositories whose packages reprosign-verify can check at install time. It has no such
// check for dnf and zypper.
func (all Instructions) Checkable() []Repository {
	return slices.DeleteFunc(slices.Clone(all.Repositories), func(r Repository) bool { return r.Lines == nil })
}

// Repository has the instructions for one index.
type Repository struct {
	Title string // such as "apt, index main of suite stable"
	// Lines are shell commands that root runs in a directory with the files of reprosign
	// trust export. For a new entry, the shell variable repository must contain the URL.
	// They add no second entry for a repository that the machine already uses. The last
	// line enables the check, so that a script fails if the machine is left without it.
	// Lines is nil for an rpm index.
	Lines []string
	Notes []string // remarks for the user, as full sentences
	// Keys are the fingerprints of the keys that sign the index. The lines install their certificates.
	Keys []string

	ID          string // SUITE.INDEX
	Suite       string
	FromGit     bool // whether the suite releases Git tags
	Format      policy.IndexFormat
	PublishedAs string // apt's distribution, or pacman's database
	AptKeyring  string // the file in which the lines for apt install the keys
}

// EnableLine returns the last of r.Lines, which enables the check. For apt, url replaces
// the shell variable in it. It must not be called for an rpm index.
func (r Repository) EnableLine(url string) string {
	return strings.Replace(r.Lines[len(r.Lines)-1], "--apt "+repositoryURL, words.Shell("--apt", url), 1)
}

// For returns the instructions for the policy that a trust file pins. first is the earliest
// known policy. File names on users' machines contain the name of its log, so that they
// stay the same if the installation continues with a new log.
func For(trust evidence.Trust, first *policy.Policy) (Instructions, error) {
	newest, _, err := trust.Pinned()
	if err != nil {
		return Instructions{}, err
	}
	checksum, err := verify.TrustChecksum(trust)
	if err != nil {
		return Instructions{}, err
	}
	all := Instructions{Checksum: fmt.Sprintf("the trust file has policy %d with the checksum %v", newest.Serial, checksum)}
	for _, suite := range newest.Suites {
		for _, x := range suite.Indexes {
			all.Repositories = append(all.Repositories, index{x, suite, &newest.Policy, first.Log.Origin}.repository())
		}
	}
	return all, nil
}

// index is an index with its place in a policy.
type index struct {
	policy.Index

	suite  policy.Suite
	policy *policy.Policy
	origin string // name of the installation's first log
}

func (x index) repository() Repository {
	r := Repository{
		Title:   fmt.Sprintf("%s, index %s of suite %s", x.Format, x.Name, x.suite.Name),
		Keys:    x.fingerprints(),
		ID:      x.suite.Name + "." + x.Name,
		Suite:   x.suite.Name,
		FromGit: slices.Contains(x.suite.Backends, attest.GitBackend),
		Format:  x.Format,
	}
	switch x.Format {
	case policy.IndexApt:
		r.PublishedAs = cmp.Or(x.PublishedAs, x.suite.Name)
		r.AptKeyring = "/etc/apt/keyrings/" + x.localName() + ".gpg"
		r.Lines = x.aptLines(r.PublishedAs, r.AptKeyring)
	case policy.IndexPacman:
		r.PublishedAs = cmp.Or(x.PublishedAs, x.Name)
		r.Lines = x.pacmanLines(r.PublishedAs)
	case policy.IndexRPM:
		return r
	}
	if x.Rule != attest.IndexAll {
		r.Notes = append(r.Notes, fmt.Sprintf("Under the rule %q, this index may list packages that were not rebuilt. reprosign-verify refuses those packages.", x.Rule))
	}
	return r
}

// aptLines returns the commands for apt. They add an entry only if apt has none for the URL
// and distribution, because apt refuses all its sources if two such entries differ in
// Signed-By. They ask apt for its entries, so it does not matter in which files and formats
// these are.
func (x index) aptLines(distribution, keyring string) []string {
	const (
		// To apt, URLs that differ only in scheme, credentials or the final slash are one repository.
		setSite = `site=$(echo ` + repositoryURL + ` | sed -E 's,^[^/]*/+([^/]*@)?,,; s,/+$,,')`
		// Without the option, apt leaves out the sources whose lists it has not downloaded.
		listSources = "apt-get indextargets --no-release-info"
		found       = "'$(SITE) $(RELEASE) is already in $(SOURCESENTRY)'"
	)
	sources := "/etc/apt/sources.list.d/" + x.localName() + ".list"
	entry := "deb [signed-by=" + keyring + `] %s %s main\n`
	return []string{
		words.Shell("install", "-D", "-m", "644", x.certificateFile(), keyring),
		setSite,
		// This line and the next are one command: write the entry unless grep finds one.
		fmt.Sprintf(`%s --format %s | sort -u | grep -F "/$site "%s ||`, listSources, found, words.Shell(distribution+" ")),
		fmt.Sprintf("  printf %s %s %s >%s", words.Shell(entry), repositoryURL, words.Shell(distribution), sources),
		// A mistyped URL, or a spelling that grep has missed, must not leave apt unusable either.
		listSources + " >/dev/null || rm -v " + sources,
		// With a wrong URL or without the key, apt gets no package list from the new entry,
		// and every later update would fail, so remove the entry. It stays if the update
		// has failed because of another source.
		fmt.Sprintf("apt-get update --error-on=any || apt-get indextargets | grep -F %s >/dev/null || rm -fv %s", x.localName()+".list", sources),
		x.enableLine("--apt " + repositoryURL),
	}
}

// AppendPacmanSection returns the command that adds a repository to pacman.conf. quotedURL
// must already be quoted for the shell.
func AppendPacmanSection(database, quotedURL string) string {
	const section = `\n%s\nSigLevel = PackageNever DatabaseRequired\nServer = %s\n`
	return words.Shell("printf", section, "["+database+"]") + " " + quotedURL + " >>/etc/pacman.conf"
}

func (x index) pacmanLines(database string) []string {
	return []string{
		words.Shell("pacman-key", "--add", x.certificateFile()),
		"pacman-key --lsign-key " + words.Shell(x.fingerprints()...),
		// pacman refuses a second section of the same name. pacman-conf also finds a section in an included file.
		"pacman-conf --repo-list | grep -qxF -- " + words.Shell(database) + " ||",
		"  " + AppendPacmanSection(database, repositoryURL),
		"pacman -Sy",
		x.enableLine(words.Shell("--pacman", database)),
	}
}

// enableLine returns the command that enables the check. location is the shell-quoted flag
// that names the repository.
func (x index) enableLine(location string) string {
	line := "reprosign-verify enable " + x.localName() + " " + location
	if x.sharesFormat() {
		line += " " + words.Shell("--suite", x.suite.Name)
	}
	return line + " --trust trust.json"
}

// sharesFormat reports whether another suite has an index of this format. If so,
// reprosign-verify enable needs --suite.
func (x index) sharesFormat() bool {
	for _, suite := range x.policy.Suites {
		if suite.Name != x.suite.Name && slices.ContainsFunc(suite.Indexes, func(other policy.Index) bool { return other.Format == x.Format }) {
			return true
		}
	}
	return false
}

// certificateFile returns the name under which reprosign trust export writes the certificates of the index.
func (x index) certificateFile() string { return x.suite.Name + "." + x.Name + ".pgp" }

// fingerprints returns the keys that sign the index. gpg finds a certificate by a subkey too.
func (x index) fingerprints() (all []string) {
	for _, c := range x.suite.Certificates {
		if c.Use == policy.UseIndex && c.Index == x.Name {
			all = append(all, c.Fingerprint)
		}
	}
	return all
}

// localName returns the name of the repository on a user's machine. It passes [attest.CheckName], and
// has the log's name because a machine may use the repositories of several installations.
func (x index) localName() string {
	full := x.origin + "." + x.suite.Name + "." + x.Name
	name := strings.ReplaceAll(full, ".", "-")
	// Append a digest if the name is too long, or could collide: suite a-b with index c,
	// and suite a with index b-c.
	if len(name) <= attest.MaxName && !strings.Contains(x.Name, "-") {
		return name
	}
	ending := "-" + attest.SHA256([]byte(full)).String()[:8]
	return name[:min(len(name), attest.MaxName-len(ending))] + ending
}
