package rules_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pureImports are all that a pure package may import, apart from other pure packages. Each
// stands for the packages below it too.
var pureImports = []string{
	"archive", "bufio", "bytes", "cmp", "compress", "context", "crypto", "debug/elf", "embed", "encoding", "errors", "fmt", "hash",
	"io", "iter", "maps", "math", "net/netip", "net/url", "path", "reflect", "regexp", "slices", "sort", "strconv", "strings",
	"sync", "time", "unicode",
	"filippo.io/mldsa", "github.com/ProtonMail/go-crypto", "github.com/anchore/go-lzo", "github.com/go-json-experiment/json",
	"github.com/goccy/go-yaml", "github.com/klauspost/compress", "github.com/pierrec/lz4", "github.com/ulikunitz/xz",
	"golang.org/x/crypto/blake2b", "golang.org/x/crypto/cryptobyte", "golang.org/x/mod", "golang.org/x/text",
}

// impureImports are the exceptions below pureImports.
var impureImports = []string{"io/fs", "io/ioutil", "math/rand", "path/filepath"}

// outside are packages that reach outside of the process. A pure package must not depend on
// them, not even through a library.
var outside = []string{
	"crypto/tls", "crypto/x509", "database/sql", "log/syslog", "net", "net/http", "net/textproto", "os/exec", "os/signal", "os/user", "plugin",
}

var readsClock = regexp.MustCompile(`\btime\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker|Tick|Sleep)\b`)

// A verdict must be the same everywhere, years later.
func TestVerdictsUseNoFilesNetworkOrClock(t *testing.T) {
	t.Parallel()
	var found []string
	for _, p := range listPackages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		if parentIn(pure, name) == "" || servesTests(name) {
			continue
		}
		found = append(found, name)
		for _, imported := range p.Imports {
			// TestImportsRunOneWay checks the imports of this module.
			isAllowed := under(imported, module) || parentIn(pureImports, imported) != "" && parentIn(impureImports, imported) == ""
			if !isAllowed {
				t.Errorf("%s imports %s: pass it bytes or a reader, and return errors", name, imported)
			}
		}
		for _, dep := range outside {
			// archive/tar asks for users when it describes a file on disk, never when it reads.
			isForTar := dep == "os/user" && slices.Contains(p.Deps, "archive/tar")
			if slices.Contains(p.Deps, dep) && !isForTar {
				t.Errorf("%s depends on %s; `go list -deps` and `go mod why` show the way", name, dep)
			}
		}
		for _, file := range p.GoFiles {
			if call := readsClock.Find(testkit.Must(os.ReadFile(filepath.Join(p.Dir, file)))); call != nil {
				t.Errorf("%s/%s has %s: pass it the time", name, file, call)
			}
		}
	}
	for _, name := range pure {
		if !slices.Contains(found, name) {
			t.Errorf("there is no package %s", name)
		}
	}
}
