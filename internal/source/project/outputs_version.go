package project

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
)

// checkOtherVersion diagnoses a pattern that matches no file. Its error wraps a
// *[packaging.Contradiction] if the pattern would match with another version. Tools name
// their files after the version inside them, so the project then has the wrong version.
func (p *Project) checkOtherVersion(built fs.FS, pattern, name, version string) error {
	const versionMark = "\x00" // no file name has it
	marked := path.Clean(expandPattern(pattern, name, versionMark))
	before, after, found := strings.Cut(path.Base(marked), versionMark)
	if !found {
		return nil
	}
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
