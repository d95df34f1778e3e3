package repoindex

import "io"

// ReadPackages is a seam for tests: a list without the Release file around it.
func ReadPackages(list string, r io.Reader, each func(Entry) error) error {
	return readPackages(list, r, nil, each)
}
