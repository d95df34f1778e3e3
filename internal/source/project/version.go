package project

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// SplitTagSuffix splits a tag's version, such as 1.0-final, into 1.0 and the suffix
// -RELEASE or -final. A release may drop only these suffixes, because any other could mark
// a version that is not final. If version has neither, suffix is empty.
func SplitTagSuffix(version string) (short, suffix string) {
	at := strings.LastIndexByte(version, '-')
	if at <= 0 || checkTagSuffix(version[at:]) != nil {
		return version, ""
	}
	return version[:at], version[at:]
}

func checkTagSuffix(s string) error {
	if s != "-RELEASE" && s != "-final" {
		return fmt.Errorf("%.100q cannot be dropped from a version; expected -RELEASE or -final", s)
	}
	return nil
}

// dropsSuffix reports whether tagged ends in -RELEASE or -final, and the rest equals
// version according to [pkgname.SamePythonVersion].
func dropsSuffix(tagged, version string) bool {
	short, suffix := SplitTagSuffix(tagged)
	return suffix != "" && pkgname.SamePythonVersion(short, version)
}

// CheckTagVersion returns an error unless tag names version, as [gitsource.CheckVersion]
// does. version may also lack the tag's -RELEASE or -final.
func CheckTagVersion(tag, version string) error {
	if dropsSuffix(gitsource.TagVersion(tag), version) {
		return nil
	}
	return gitsource.CheckVersion(tag, version)
}

// versionOf returns the version in tag, without tagSuffix, which may be empty.
func versionOf(tag, tagSuffix string) string {
	return strings.TrimSuffix(gitsource.TagVersion(tag), tagSuffix)
}

// checkSignedVersion returns an error unless c.Version is exactly the version of the tag,
// after the build file's tag_suffix is removed. Otherwise a publisher could release the tag
// 1.0-final twice, or in place of the tag 1.0.
func checkSignedVersion(top fs.FS, c Choices) error {
	tree, err := within(top, c.Subdirectory)
	if err != nil {
		return err
	}
	f, err := readBuildFile(tree)
	if err != nil {
		return err
	}
	signed := versionOf(c.Tag, f.tagSuffix)
	if signed == c.Version {
		return nil
	}
	advice := "leave out --version"
	if dropsSuffix(signed, c.Version) {
		advice = tagSuffixAdvice(signed)
	}
	return fmt.Errorf("the signed tag has the version %q, not %q; %s", signed, c.Version, advice)
}

func tagSuffixAdvice(tagged string) string {
	_, suffix := SplitTagSuffix(tagged)
	return fmt.Sprintf("write tag_suffix: %s into %s, and tag again", suffix, FileName)
}

// versionAdvice returns advice for the version mismatch c. That is defaultAdvice, unless
// the requested version is the project's version plus -RELEASE or -final.
func versionAdvice(c *packaging.Contradiction, defaultAdvice string) string {
	if !dropsSuffix(c.Requested, c.Found) {
		return defaultAdvice
	}
	return tagSuffixAdvice(c.Requested) + "; or, for a source without tag keys, pass --version " + c.Found
}
