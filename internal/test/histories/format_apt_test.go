package histories_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// apt is the format of apt repositories. Nothing is built for riscv64, so those machines
// get only the packages for all architectures.
var apt = &format{
	name:          policy.IndexApt,
	kind:          packaging.Deb,
	machines:      []string{"amd64", "arm64", "riscv64"},
	builds:        [][]string{{"amd64", "arm64"}, {"amd64"}, {"arm64"}, {allArchitectures}},
	keepsVersions: true,
	spell:         debVersion,
	fileName:      debName,
	pack:          packDeb,
	indexPath:     func(index string) string { return "dists/" + index + "/Release" },
	writeIndex:    writeRelease,
}

func debVersion(v version) string { return v.spell("~rc1") }

func debName(f file) string {
	f.version.epoch = 0
	return fmt.Sprintf("%s_%s_%s.deb", f.name, debVersion(f.version), f.architecture)
}

func debControl(f file, source string) string {
	return fmt.Sprintf("Package: %s\nSource: %s\nVersion: %s\nArchitecture: %s\nMaintainer: Example <packages@example.org>\nDescription: example\n",
		f.name, source, debVersion(f.version), f.architecture)
}

func packDeb(t *testing.T, f file, source string) []byte {
	t.Helper()
	member := func(name string, content []byte) []byte {
		return fmt.Appendf(nil, "%-16s%-12d%-6d%-6d%-8d%-10d`\n%s", name, 0, 0, 0, 100644, len(content), content)
	}
	return slices.Concat(
		[]byte("!<arch>\n"),
		member("debian-binary", []byte("2.0\n")),
		member("control.tar", tarOf(t, map[string]string{"./control": debControl(f, source)})),
		member("data.tar", tarOf(t, receipt(f))),
	)
}

func writeRelease(p *packages, index string, date time.Time, entries []entry) ([]byte, map[string]string) {
	lists := map[string]string{mainComponent + "/binary-amd64/Packages": ""}
	for _, e := range entries {
		text := debControl(e.as, p.sourceOf(e.as))
		if e.conflicts != "" {
			text += "Conflicts: " + e.conflicts + "\n"
		}
		text += fmt.Sprintf("Filename: pool/%s/%s\nSize: %d\nSHA256: %v\n\n", index, debName(e.as), len(p.content(e.file)), p.digest(e.file))
		for _, machine := range p.format.machines {
			if e.as.meets(need{e.as.name, machine}) {
				lists[e.component+"/binary-"+machine+"/Packages"] += text
			}
		}
	}
	content := fmt.Appendf(nil, "Suite: %s\nCodename: %[1]s\nDate: %s\nSHA256:\n", index, date.UTC().Format(time.RFC1123))
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		content = fmt.Appendf(content, " %v %d %s\n", attest.SHA256([]byte(lists[name])), len(lists[name]), name)
	}
	return content, lists
}
