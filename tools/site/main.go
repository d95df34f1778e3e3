// Command site prepares the manual for mdBook. It copies the pages that docs/README.md lists,
// derives the navigation from that list, and adds a page for each program.
//
//	$ site -manuals man -source https://github.com/reprosign/reprosign/blob/main -out src
//
// .ci/site calls it for `make site`, in the root of the repository.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

// Everybody may read the site.
const (
	directoryMode = 0o755
	fileMode      = 0o644
)

func main() {
	manuals := flag.String("manuals", "", "directory with the manual page of each program, named like the program")
	source := flag.String("source", "", "URL of the repository's files, for links to files that the site lacks")
	out := flag.String("out", "", "directory for mdBook's input")
	flag.Parse()
	if err := run(*manuals, *source, *out); err != nil {
		fmt.Fprintln(os.Stderr, "error: preparing the site:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

func run(manuals, source, out string) error {
	files, err := prepare(os.DirFS("."), os.DirFS(manuals), source)
	if err != nil {
		return err
	}
	for name, content := range files {
		file := filepath.Join(out, name)
		if err := os.MkdirAll(filepath.Dir(file), directoryMode); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(content), fileMode); err != nil {
			return err
		}
	}
	return nil
}
