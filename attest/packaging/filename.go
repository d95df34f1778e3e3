package packaging

import "strings"

// FileName is what the name of a package file says about the package.
type FileName struct {
	Kind         string // as in [Description], such as "deb"
	Name         string
	Version      string // without an epoch for Deb and RPM
	Architecture string // as the package's format writes it; empty if the name does not say
}

// ParseFileName reads the name of a package file. It returns false if the name has
// not the form of any kind of package. Names of source distributions for Python have
// no form of their own, so they are not recognized.
func ParseFileName(name string) (FileName, bool) {
	for end, kind := range fileNameEnds {
		stem, ok := strings.CutSuffix(name, end)
		if !ok {
			continue
		}
		f := FileName{Kind: kind}
		switch kind {
		case Deb:
			f.Name, f.Version, f.Architecture, ok = three(stem, "_", "_")
		case Pacman: // name-version-release-architecture
			stem, f.Architecture, _ = cutLast(stem, "-")
			f.Name, f.Version, ok = cutVersion(stem)
		case RPM: // name-version-release.architecture
			stem, f.Architecture, _ = cutLast(stem, ".")
			f.Name, f.Version, ok = cutVersion(stem)
		case Wheel: // name-version[-build]-python-abi-platform
			parts := strings.Split(stem, "-")
			if ok = len(parts) == 5 || len(parts) == 6; ok {
				f.Name = parts[0]
				f.Version = parts[1]
				f.Architecture = parts[len(parts)-1]
			}
		}
		return f, ok && f.Name != "" && f.Version != ""
	}
	return FileName{}, false
}

func three(s, first, second string) (a, b, c string, ok bool) {
	a, rest, _ := strings.Cut(s, first)
	b, c, ok = strings.Cut(rest, second)
	return a, b, c, ok && c != "" && !strings.Contains(c, second)
}

// cutVersion cuts name-version-release before the version.
func cutVersion(s string) (name, version string, ok bool) {
	rest, release, _ := cutLast(s, "-")
	name, version, ok = cutLast(rest, "-")
	return name, version + "-" + release, ok && version != "" && release != ""
}

func cutLast(s, sep string) (before, after string, ok bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
}

// FullVersion returns the version of a package file with the epoch that the version of
// its source has, if the two are the same apart from it.
func FullVersion(file, source string) string {
	if withoutEpoch(source) == file {
		return source
	}
	return file
}
