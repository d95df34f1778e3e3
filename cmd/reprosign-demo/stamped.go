package main

import (
	"context"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
)

// The program that nobody can reproduce, because stampedBuild, the script that builds it,
// compiles the current time into it.
const (
	stampedName    = "timestamped"
	stampedCommand = "compile-with-time"

	stampedText = `#include <stdio.h>

int main(void) {
	puts("built at " BUILT);
	return 0;
}
`
	stampedBuild = `#!/bin/sh
# Compiles the file that it is given, and the time of the build into it.
exec cc -O2 -DBUILT="\"$(date +%s.%N)\"" -o "$REPROSIGN_OUT/timestamped" "$1"
`
)

func (d *demo) stampedRelease() *release {
	return &release{
		name: stampedName, suite: "experiments", version: "1.0", wantState: bus.StateConflict, backend: "command", kinds: []string{packaging.Executable},
		programs: []attest.Digest{attest.SHA256([]byte(stampedBuild))}, source: d.stampedSource,
		story: "A program that contains the time of its build, as many do. No two builds are equal, so the rebuilders cannot\n" +
			"agree, and the HSM signs nothing.",
	}
}

// stampedSource writes the source to the directory from which the rebuilders fetch it, and
// returns the arguments that submit its recipe.
func (d *demo) stampedSource(_ context.Context, r *release) ([]string, error) {
	source := filepath.Join(d.shared, stampedName+".c")
	if err := writePublic(source, []byte(stampedText)); err != nil {
		return nil, err
	}
	return d.recipeArgs(r, attest.Recipe{
		Backend:    r.backend,
		Parameters: map[string]string{"command": stampedCommand, "sha256": r.programs[0].String()},
		Sources: []attest.Source{{
			Name: stampedName + ".c", SHA256: attest.SHA256([]byte(stampedText)), Size: int64(len(stampedText)),
			URLs: []string{"file://" + source},
		}},
	})
}
