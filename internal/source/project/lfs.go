package project

import (
	_ "embed"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

//go:embed rules/lfs.sh
var lfsScript string

// LFSStep returns what puts inputs in place of the Git LFS pointers of a checkout. It must be the first
// step. submodules are their paths.
func (p *Project) LFSStep(objects []gitsource.LFSObject, submodules []string) Step {
	names := map[attest.Digest]string{}
	for _, in := range p.Inputs {
		names[in.SHA256] = in.Name
	}
	var args []string
	for _, o := range objects {
		args = append(args, names[o.SHA256], o.SHA256.String(), strconv.FormatInt(o.Size, 10))
	}
	args = append(args, "--")
	return Step{lfsScript, append(args, submodules...)}
}
