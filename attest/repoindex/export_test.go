package repoindex

import "io"

// ReadPackages lets tests parse a Packages file without a Release file.
func ReadPackages(list string, r io.Reader, each func(Entry) error) error {
	return readPackages(list, r, nil, each)
}
