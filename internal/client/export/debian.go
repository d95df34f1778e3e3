package export

import (
	"regexp"
	"time"

	"github.com/reprosign/reprosign/internal/format/debsource"
)

// maintainerID matches OpenPGP user ids of the form "Name <local@domain>", which can serve
// as a Debian package's maintainer.
var maintainerID = regexp.MustCompile(`^[^\s<>$][^<>$]* <[^\s<>$@]+@[^\s<>$@]+>$`)

// addDebian adds the Debian source package, at version v, of the keyring package, which
// brings new signing keys to users as an ordinary upgrade.
func (p *packages) addDebian(to *collection, v version) {
	source := debsource.Package{Name: p.name + "-keyring", Version: v.String(), Maintainer: p.maintainer(), Changed: p.changedAt()}
	// Add the maintainer scripts, which update the key files that users have installed by
	// hand.
	var contents collection
	scripts := p.addTakeover(&contents, p.name, "debian/", "usr/share/"+source.Name+"/")
	data := struct {
		debsource.Package
		Origin, Date string
		Serial       uint64
		Provides     []string
	}{source, p.policy.Log.Origin, source.Changed.Format(time.RFC1123Z), p.policy.Serial, scripts.Provides}
	for _, name := range []string{"changelog", "control", "rules"} {
		contents.render("debian/"+name, name, data)
	}
	contents.add("debian/source/format", []byte("3.0 (native)\n"))
	contents.encode("usr/share/"+source.Name+"/"+trustFile, p.trust.Encode)
	for _, r := range p.history.keyrings() {
		if len(r.current) > 0 {
			contents.add("usr/share/keyrings/"+p.name+"-"+r.name()+".gpg", p.keyringOf(r.current).binary())
		}
		if retired := p.keyringOf(r.retired).binary(); len(retired) > 0 {
			contents.add("usr/share/"+source.Name+"/retired/"+r.name()+".pgp", retired)
		}
	}
	for _, f := range contents.files {
		mode := int64(0o644)
		if f.Name == "debian/rules" {
			mode = 0o755
		}
		source.Files = append(source.Files, debsource.File{Name: f.Name, Mode: mode, Text: string(f.Data)})
	}
	to.fail(contents.err)
	to.encode("debian/"+source.ArchiveName(), source.Archive)
	to.encode("debian/"+source.DSCName(), source.DSC)
}

// maintainer returns the first user id of a key in use that matches [maintainerID], or else
// an address at the log's host name.
func (p *packages) maintainer() string {
	for _, c := range p.inUse() {
		for _, id := range c.Certificate().UserIDs() {
			if maintainerID.MatchString(id) {
				return id
			}
		}
	}
	return "Administrators <root@" + p.policy.Log.Origin + ">"
}
