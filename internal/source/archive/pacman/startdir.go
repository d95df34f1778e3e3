package pacman

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
)

// The files next to a PKGBUILD become sources of a recipe. makepkg accepts any file name,
// but a recipe restricts the names of its sources and reserves two of them. So the
// publisher escapes names, and the rebuilder unescapes them.

// ConfigName is the source that makepkg reads instead of /etc/makepkg.conf.
const ConfigName = "makepkg.conf"

const escapePrefix = "escaped-"

// checkName returns an error unless name is a plain file name, without slashes or control
// characters.
func checkName(name string) error {
	if name == "" || name == "." || name == ".." || strings.Contains(name, "/") || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%.200q is not the name of a file beside the PKGBUILD", name)
	}
	return nil
}

// EscapeName returns the name that a file beside the PKGBUILD has among a recipe's sources.
// That is the file's own name, unless the name is not allowed there, is reserved, or looks
// escaped. For example, "a b" becomes "escaped-a%20b".
func EscapeName(file string) string {
	if attest.CheckArtifactName(file) == nil && file != ConfigName && file != buildenv.SourceName && !strings.HasPrefix(file, escapePrefix) {
		return file
	}
	return escapePrefix + url.PathEscape(file)
}

// UnescapeName reverses [EscapeName]. It accepts an escaped name only in the exact form
// that EscapeName returns for a valid file name, so that no two sources map to the same
// file.
func UnescapeName(source string) (string, error) {
	escaped, ok := strings.CutPrefix(source, escapePrefix)
	if !ok {
		return source, nil
	}
	file, err := url.PathUnescape(escaped)
	if err != nil || checkName(file) != nil || EscapeName(file) != source {
		return "", fmt.Errorf("source %.200q is not the escaped name of a file", source)
	}
	return file, nil
}
