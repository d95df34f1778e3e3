package project

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
)

// checkOtherVersion diagnoses a pattern of the build file's outputs that matches no file in
// built, the checkout after the build. name and version are the release's. The error wraps
// a *[packaging.Contradiction] if a file matches with another version in place of
// $REPROSIGN_VERSION. Tools name their files after the version in the project's metadata,
// so that version then differs from the release's.
func (p *Project) checkOtherVersion(built fs.FS, pattern, name, version string) error {
	const versionMark = "\x00" // stands for the version; no file name contains it
	marked := path.Clean(expandPattern(pattern, name, versionMark))
	before, after, found := strings.Cut(path.Base(marked), versionMark)
	if !found {
		return nil
	}
	// Translate the pattern's base name into a regular expression that captures the
	// version. Tools write UNKNOWN if they find no version.
	wildcards := strings.NewReplacer(`\*`, `.*?`, `\?`, `.`)
	expression, err := regexp.Compile(`\A` + wildcards.Replace(regexp.QuoteMeta(before)) +
		`((?:\d|UNKNOWN)[\w.+~-]{0,80}?)` + wildcards.Replace(regexp.QuoteMeta(after)) + `\z`)
	if err != nil {
		return nil //nolint:nilerr // the pattern is not UTF-8, and the caller has an error of its own
	}
	matches, err := p.glob(built, strings.ReplaceAll(marked, versionMark, "*"))
	for _, match := range matches {
		if m := expression.FindStringSubmatch(path.Base(match)); m != nil && CheckName(m[0]) == nil {
			c := &packaging.Contradiction{File: m[0], What: "version", Requested: version, Found: m[1]}
			return fmt.Errorf("%w; %s", c, versionAdvice(c, "fix the version in the project and tag again, or have the command set it"))
		}
	}
	return err
}
