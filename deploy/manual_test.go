package deploy_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTheManualNamesEveryFile compares the pages for operators with this directory: nobody
// installs a file that they do not name. The unit and the settings of a process go by its name.
// What packages and the image are built from concerns only developers.
func TestTheManualNamesEveryFile(t *testing.T) {
	var text strings.Builder
	for _, dir := range []string{"start", "guides", "operate", "reference"} {
		pages, err := filepath.Glob(filepath.Join("..", "docs", dir, "*.md"))
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range pages {
			text.WriteString(read(t, page))
		}
	}
	manual := text.String()
	ofProcess := regexp.MustCompile(`^(?:systemd/reprosign-(\w+)@?\.(?:service|timer)|config/(\w+)\.toml)$`)
	err := fs.WalkDir(os.DirFS("."), ".", func(file string, entry fs.DirEntry, err error) error {
		if file == "package" || file == "image" {
			return fs.SkipDir
		}
		if err != nil || entry.IsDir() || strings.HasSuffix(file, ".go") {
			return err
		}
		named := strings.Contains(manual, "deploy/"+file)
		if m := ofProcess.FindStringSubmatch(file); m != nil {
			named = named || strings.Contains(manual, "reprosign-"+m[1]+m[2])
		}
		if dir, hook := path.Split(file); dir == "hooks/" {
			named = named || strings.Contains(manual, hook)
		}
		if !named {
			t.Errorf("the manual does not say what deploy/%s is for", file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
