// Package startdir names the files beside a PKGBUILD as sources of a recipe.
//
// makepkg accepts any file name. A recipe does not, and it needs two names for itself.
// The publisher calls [Escape], and the agent [Unescape].
package startdir

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
)

// Config is the source that makepkg reads instead of /etc/makepkg.conf.
const Config = "makepkg.conf"

const prefix = "escaped-"

// Check returns an error unless name is that of a file in the directory itself.
func Check(name string) error {
	if name == "" || name == "." || name == ".." || strings.Contains(name, "/") || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%.200q is not the name of a file beside the PKGBUILD", name)
	}
	return nil
}

// Escape returns the name of the source for a file. For most files that is their own name.
func Escape(file string) string {
	if attest.CheckArtifactName(file) == nil && file != Config && file != buildenv.SourceName && !strings.HasPrefix(file, prefix) {
		return file
	}
	return prefix + url.PathEscape(file)
}

// Unescape returns the file for the name of a source. It refuses what [Escape] does not return for
// a name that [Check] accepts, so no two sources give the same file.
func Unescape(source string) (string, error) {
	escaped, ok := strings.CutPrefix(source, prefix)
	if !ok {
		return source, nil
	}
	file, err := url.PathUnescape(escaped)
	if err != nil || Check(file) != nil || Escape(file) != source {
		return "", fmt.Errorf("source %.200q is not the escaped name of a file", source)
	}
	return file, nil
}
