package project

import (
	_ "embed"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

//go:embed rules/lfs.sh
var lfsScript string

// LFSStep returns the build step that replaces Git LFS pointers in the checkout with their
// content. A build has no network, so the content of each of objects comes from the build
// file's input with the same digest. The step must run before all others. submodules are
// the paths of the checkout's submodules.
func (p *Project) LFSStep(objects []gitsource.LFSObject, submodules []string) Step {
	names := map[attest.Digest]string{}
	for _, in := range p.Inputs {
		names[in.SHA256] = in.Name
	}
	var args []string
	for _, o := range objects {
		args = append(args, names[o.SHA256], o.SHA256.String(), strconv.FormatInt(o.Size, 10))
	}
	// The script takes the name, digest and size of each object, then --, then the
	// submodules.
	args = append(args, "--")
	return Step{lfsScript, append(args, submodules...)}
}
