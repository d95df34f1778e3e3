package project

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"

	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// within returns the file system of subdirectory in top. An empty subdirectory means top
// itself.
func within(top fs.FS, subdirectory string) (fs.FS, error) {
	return fs.Sub(top, cmp.Or(subdirectory, "."))
}

// readSubdirectories reads the build file's setting subdirectories. In a repository with
// several projects, it maps the name under which each is released (its source) to its
// directory.
func (f *buildFile) readSubdirectories(n ast.Node) error {
	mapping, ok := n.(*ast.MappingNode)
	if !ok {
		return unexpected(n, "names with their directories, such as hello: tools/hello")
	}
	f.subdirectories = map[string]string{}
	for _, pair := range mapping.Values {
		var name string
		if err := text(&name, CheckName).read("subdirectories", pair.Key); err != nil {
			return err
		}
		err := scalar(func(dir string) error {
			source := policy.NormalName(name)
			if other, twice := f.subdirectories[source]; twice {
				return fmt.Errorf("this source is in %q already", other)
			}
			f.subdirectories[source] = path.Clean(dir)
			return gitsource.CheckSubdirectory(f.subdirectories[source])
		}).read(name, pair.Value)
		if err != nil {
			return err
		}
	}
	return nil
}

// checkSignedDirectory keeps a publisher from releasing an arbitrary directory of a signed
// tag. It returns an error unless subdirectory is the directory that the top build file
// assigns to source. If the file assigns none, subdirectory must be empty. A name declared
// in the directory itself is not enough, because examples and test data declare names too.
func checkSignedDirectory(top fs.FS, source, subdirectory string) error {
	f, err := readBuildFile(top)
	switch assigned := f.subdirectories[policy.NormalName(source)]; {
	case err != nil || assigned == subdirectory:
		return err
	case assigned == "":
		return fmt.Errorf("the signed tree does not say that %s is in %q; add subdirectories: {%[1]s: %[2]q} to %s at the top of the repository, and tag again",
			source, subdirectory, FileName)
	default:
		return fmt.Errorf("the signed tree says that %s is in %q; submit that directory", source, assigned)
	}
}
