package goreleaser

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// defaultPackages stands in for the section nfpms of a goreleaser configuration that
// describes no packages. The package name is in lower case, as Debian requires.
//
// The file name has the version as the tag spells it, such as 1.2.0-rc1. Debian's spelling
// 1.2.0~rc1 is avoided, because GitHub replaces ~ in the names of release assets.
const defaultPackages = `nfpms:
  - formats: [deb, rpm]
    package_name: "{{tolower .ProjectName}}"
    file_name_template: '{{.PackageName}}_{{.Version}}_{{.Arch}}` + variantSuffix + `'
    description: "The program {{.ProjectName}}"
`

var licenseFiles = []string{"LICENSE", "LICENSE.md", "LICENSE.txt", "COPYING"}

// addDefaultPackages adds [defaultPackages] to t.config, with a maintainer and, if the tree
// has one of licenseFiles, the license. maintainer may be empty.
func (t *translator) addDefaultPackages(maintainer string) error {
	// goreleaser and nfpm would evaluate these characters.
	if maintainer == "" || strings.ContainsAny(maintainer, "{}$") {
		maintainer = "The maintainers of {{.ProjectName}}"
		t.warnf("the packages' maintainer has no e-mail address; add an address to maintainer in the command")
	}
	text := defaultPackages + fmt.Sprintf("    maintainer: %q\n", maintainer)
	if at := slices.IndexFunc(licenseFiles, t.exists); at >= 0 {
		text += fmt.Sprintf("    contents: [{src: %s, dst: '/usr/share/doc/{{.PackageName}}/copyright'}]\n", licenseFiles[at])
	}
	completed, err := yamlnode.Parse(text)
	if err != nil {
		return err
	}
	if t.config != nil {
		maps.Copy(completed.Members, t.config.Members)
	}
	t.config = completed
	t.notef("the debs and rpms contain only the programs and the license; in the command, check their maintainer and description, " +
		"and add files such as systemd units to their contents")
	return nil
}
