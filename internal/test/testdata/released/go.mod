// Go leaves a directory with its own go.mod out of the enclosing module. So users of the
// library do not download these recordings. This module has no code.
module github.com/reprosign/reprosign/internal/test/testdata/released

go 1.26
