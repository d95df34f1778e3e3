package scaffold

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// packedArchitectures are the architectures of a Go program's packages. Go and Debian use the same names for them.
var packedArchitectures = []string{"amd64", "arm64"}

// draftGoPackages drafts a build file that builds the module's programs for Linux. It
// releases them as tarballs, and leaves them in one directory for each architecture (the
// payload), from which packScript makes debs and rpms. It returns nil for a module without
// programs.
func draftGoPackages(t *tree, module string) (*draft, error) {
	programs, err := goPrograms(t)
	if err != nil || len(programs) == 0 {
		return nil, err
	}
	d := &draft{kind: "Go", outputs: []string{goreleaser.Out + "/*"}, checksums: "SHA256SUMS", payload: &payload{}}
	d.addCommands(goreleaser.MakeOut,
		`flags="`+d.goPackageFlags(t, module)+`"`,
		"for arch in "+strings.Join(packedArchitectures, " ")+"; do",
		"  bin=$HOME/$arch/usr/bin")
	var names []string
	for _, p := range programs {
		names = append(names, p.Name)
		d.addCommands(fmt.Sprintf(`  CGO_ENABLED=0 GOARCH=$arch go build -trimpath -ldflags "$flags" -o "$bin"/%s`, words.Shell(p.Name, goPackagePath(p))))
	}
	// tar takes the documents from the checkout, and after -C "$bin" the programs.
	members := append(topDocuments(t), "-C")
	d.addCommands(`  tar -czf "`+goreleaser.Out+`/${REPROSIGN_NAME}_${REPROSIGN_VERSION}_linux_$arch.tar.gz" \`,
		`    --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 `+words.Shell(members...)+` "$bin" `+words.Shell(names...),
		"done")
	for _, arch := range packedArchitectures {
		d.payload.roots = append(d.payload.roots, payloadRoot{`"$HOME/` + arch + `"`, arch})
	}
	d.noteGoArchitectures(t)
	return d, nil
}

// goPackageFlags returns the linker flags of the first project script that sets a version,
// or else flags that set main.version and main.commit. The result is for use in the shell's
// double quotes.
func (d *draft) goPackageFlags(t *tree, module string) string {
	script := goVersionScript(t)
	if script == "" {
		d.notef("the version goes into the variable main.version; if your program has another variable, change the -X flag in the command")
		return "-s -w -X main.version=$REPROSIGN_VERSION -X main.commit=$REPROSIGN_COMMIT"
	}
	d.notef("the -X flags are taken from %q; check their values", script)
	return strings.Join(d.goLinkerFlags(t.code(script), module, t.Name), " ")
}

// noteGoArchitectures adds a note that names packedArchitectures, and warns if
// [goPlatforms] finds further platforms.
func (d *draft) noteGoArchitectures(t *tree) {
	d.notef("the programs are built for Linux on %s", words.And(packedArchitectures))
	script, platforms := goPlatforms(t)
	platforms = slices.DeleteFunc(platforms, func(p string) bool {
		arch, isLinux := strings.CutPrefix(p, "linux/")
		return isLinux && slices.Contains(packedArchitectures, arch)
	})
	if len(platforms) > 0 {
		d.omitf("left out: the programs that %q builds for %s", script, words.And(platforms))
	}
}
