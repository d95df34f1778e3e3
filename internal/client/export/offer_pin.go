package export

import "strings"

// distributionOrigins is the regular expression by which a pin recognizes a distribution in the
// field Origin of a Release file. A comma would end it.
const distributionOrigins = `/^(Debian( Backports| Ports)?|Ubuntu(ESM.*)?|Raspbian|Devuan|Kali)$/`

// PinFile returns the name of the apt_preferences(5) file that keeps a distribution's packages
// from replacing the products of the same names.
func (o Offer) PinFile() string { return o.stem + ".pref" }

// addPinFile adds [Offer.PinFile] to a directory.
//
// The pin lowers the distribution's packages instead of raising the repository's. So it needs
// neither the repository's host, which a mirror changes, nor its Origin, which it may lack and
// can never get. It also leaves the user's own pins for the repository in force. Its priority is
// below the 100 of an installed package, so it still holds after a rollback has taken the
// installed version out of the index.
func (p *packages) addPinFile(to *collection, dir string, o Offer) {
	// postinst recognizes the list by its first name.
	names := append([]string{o.Keyring}, o.Products...)
	to.render(dir+o.PinFile(), "pin", struct {
		Offer
		Version        version
		Names, Origins string
	}{o, p.leastVersion(), strings.ReplaceAll(strings.Join(names, " "), "_", "-"), distributionOrigins})
}

// downloadWithPin returns commands that download file and the pin, and install the pin. file
// must differ from [Offer.PinFile] only in its ending. The commands fail if the web server sends
// an error page for the pin, because such a file would stop every apt command.
func (o Offer) downloadWithPin(downloads, file string) string {
	ending := strings.TrimPrefix(file, o.stem+".")
	return allOf(
		"curl -fsSLO --fail-early '"+downloads+o.stem+".{pref,"+ending+"}'",
		"grep -q Pin-Priority "+o.PinFile(),
		"install -D -m644 -t /etc/apt/preferences.d "+o.PinFile(),
	)
}
