package pkgname

import (
	"fmt"
	"strings"
)

// HasUnderscore reports whether the package is a deb with _ in its name or in its source's name. Debian
// forbids that, because _ separates the parts of a file name. But dpkg installs such a package.
func (p Package) HasUnderscore() bool {
	return p.Kind == "deb" && (strings.Contains(p.Name, "_") || strings.Contains(p.Source, "_"))
}

// NameBeforeVersion returns the text before the first part of file that looks like a
// version, such as "my_tool" for my_tool_1.0_amd64.deb. It returns "" unless an underscore
// separates the two.
func NameBeforeVersion(file string) string {
	at := versionPart.FindStringIndex(file)
	if at == nil || file[at[0]] != '_' {
		return ""
	}
	return file[:at[0]]
}

// CheckUnambiguous returns an error unless file can be split unambiguously into p's name,
// version and architecture. It is meant for packages for which [Package.HasUnderscore] is
// true. The signer sees only the file name, and tool_2_1.0_amd64.deb could also be read as
// version 2 of tool.
func (p Package) CheckUnambiguous(file string) error {
	for _, name := range []string{p.Name, p.Source} {
		if part := versionPart.FindString(name); part != "" {
			return fmt.Errorf("%q in the name %.80q could be read as the beginning of a version", part, name)
		}
	}
	if p.Version != p.SourceVersion {
		return fmt.Errorf("the version %.80q must be the version of the source", p.Version)
	}
	if strings.ContainsAny(p.Architecture, "_-") {
		return fmt.Errorf("the architecture %.80q must be one word", p.Architecture)
	}
	if _, hasVersion := p.FitsName(file); !hasVersion || NameBeforeVersion(file) != p.Name {
		return fmt.Errorf("the file must be named %.80s_VERSION_ARCHITECTURE.deb", p.Name)
	}
	return nil
}
