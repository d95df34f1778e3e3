package project

import (
	_ "embed"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

//go:embed rules/lfs.sh
var lfsScript string

// LFSStep returns the step that replaces the Git LFS pointers for objects with the matching
// inputs. It must run first. submodules are the paths of the checkout's submodules.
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
