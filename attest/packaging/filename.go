package packaging

import "strings"

// FileName holds the package metadata that is encoded in a package's file name.
type FileName struct {
	Kind         string // [Deb], [Pacman], [Wheel] or [RPM], which here includes source rpms
	Name         string
	Version      string // without an epoch for Deb and RPM
	Architecture string // in the spelling of the package format; empty if the name has none
}

// ParseFileName parses the name of a package file, such as hello_2.10-3_amd64.deb. It
// returns false if name has no known suffix or cannot be split by that format's naming
// scheme. Python source distributions have no distinctive naming scheme, so they are not
// recognized.
func ParseFileName(name string) (FileName, bool) {
	for suffix, kind := range packageSuffixes {
		stem, ok := strings.CutSuffix(name, suffix)
		if !ok {
			continue
		}
		f := FileName{Kind: kind}
		switch kind {
		case Deb: // name_version_architecture
			f.Name, f.Version, f.Architecture, ok = splitDebName(stem)
		case Pacman: // name-version-release-architecture
			stem, f.Architecture, _ = cutLast(stem, "-")
			f.Name, f.Version, ok = cutVersion(stem)
		case RPM: // name-version-release.architecture
			stem, f.Architecture, _ = cutLast(stem, ".")
			f.Name, f.Version, ok = cutVersion(stem)
		case Wheel: // name-version[-build]-python-abi-platform
			parts := strings.Split(stem, "-")
			ok = len(parts) == 5 || len(parts) == 6
			if ok {
				f.Name = parts[0]
				f.Version = parts[1]
				f.Architecture = parts[len(parts)-1]
			}
		}
		return f, ok && f.Name != "" && f.Version != ""
	}
	return FileName{}, false
}

// splitDebName splits name_version_architecture. ok is false if the architecture is missing, or if a
// further part follows it.
func splitDebName(stem string) (name, version, architecture string, ok bool) {
	name, rest, _ := strings.Cut(stem, "_")
	version, architecture, _ = strings.Cut(rest, "_")
	ok = architecture != "" && !strings.Contains(architecture, "_")
	return name, version, architecture, ok
}

// cutVersion splits "name-version-release" into "name" and "version-release".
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

// FullVersion restores the epoch that a package's file name omits, such as the "1:" in
// 1:2.3-1. It returns sourceVersion if that equals fileVersion without the epoch, and
// fileVersion otherwise.
func FullVersion(fileVersion, sourceVersion string) string {
	if withoutEpoch(sourceVersion) == fileVersion {
		return sourceVersion
	}
	return fileVersion
}
