package indexformat

import (
	"cmp"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// Index is an index file with what it says about itself. Only [Format.Parse] makes one.
type Index struct {
	Format  *Format
	Content []byte
	// Codename and Suite are the names of its repository. Either can be empty.
	Codename, Suite string
	Dates           Dates
	// Lists are the files with lists of packages that it names, in every compressed form.
	Lists []repoindex.File

	needed func(mayMiss func(name string) bool) []repoindex.File // nil if there are no lists
	read   func(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, each func(repoindex.Entry) error) error
}

// Parse reads an index file, without a signature around it. It does not read the packages, so
// [Index.Read] may still find the file invalid. The result keeps content.
func (f *Format) Parse(content []byte) (*Index, error) {
	x, err := f.parse(content)
	if err != nil {
		return nil, err
	}
	x.Format, x.Content = f, content
	return x, nil
}

// Read calls each for every listed package, and stops at the first error. Do not use the
// entries before it returns nil. open and mayMiss are as for [repoindex.Release.Read].
func (x *Index) Read(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, each func(repoindex.Entry) error) error {
	return x.read(open, mayMiss, each)
}

// Needed returns the lists without which [Index.Read] fails.
func (x *Index) Needed(mayMiss func(name string) bool) []repoindex.File {
	if x.needed == nil {
		return nil
	}
	return x.needed(mayMiss)
}

// IsCalled reports whether the index file gives its repository this name.
func (x *Index) IsCalled(name string) bool {
	return name != "" && (x.Codename == name || x.Suite == name)
}

// OtherRepository is the advice for an index file that belongs to another repository.
const OtherRepository = "another repository needs its own index (reprosign index add)"

// CheckName returns an error if the index file is that of another repository than the policy
// names or, if that names none, than the last signed one. signed is nil if there is none.
func (x *Index) CheckName(rules *policy.Index, signed *Index) error {
	if x.Format.Unnamed {
		return nil
	}
	name := cmp.Or(x.Codename, x.Suite)
	if want := rules.PublishedAs; want != "" {
		if !x.IsCalled(want) {
			return fmt.Errorf("the index file is that of %q, but the policy publishes this index as %q; %s", name, want, OtherRepository)
		}
		return nil
	}
	switch {
	case signed == nil, signed.Codename == "" && signed.Suite == "":
		return nil
	case signed.Codename != "" && x.Codename != "": // two distributions can have one Suite
		if signed.Codename == x.Codename {
			return nil
		}
	case x.IsCalled(signed.Codename), x.IsCalled(signed.Suite):
		return nil
	}
	return fmt.Errorf("the index file is that of %q, but the one before it is that of %q; %s; to rename this one, set its published_as in the policy",
		name, cmp.Or(signed.Codename, signed.Suite), OtherRepository)
}
