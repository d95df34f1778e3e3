package doctor

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/reprosign/reprosign/internal/service/health"
)

// loneSignerWorks reports whether findings show a single signer that works. It assumes a
// single signer if no finding about a signer has a name, because findings about replicas
// are named.
func loneSignerWorks(findings []health.Finding) bool {
	replicas := slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Topic == health.Signer && f.Name != "" })
	return !replicas && slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Topic == health.Signer && f.Level == health.OK })
}

// signerHasMoved reports whether this machine has only the leftover settings of a signer
// that runs elsewhere. It assumes so if the signer is installed here but does not listen,
// and one of these holds:
//
//   - findings show a single signer, and it works
//   - findings mention a signer, and the local signer's keys and state are gone
func (in installation) signerHasMoved(answers []answer, findings []health.Finding) bool {
	p, installed := in.find(signer)
	if !installed || !slices.ContainsFunc(answers, func(a answer) bool { return a.name == signer && !a.listens() }) {
		return false
	}
	_, keysErr := os.Stat(in.Private(signer, ""))
	_, stateErr := os.Stat(p.signer.State)
	return loneSignerWorks(findings) || hasTopic(findings, health.Signer) && errors.Is(keysErr, fs.ErrNotExist) && errors.Is(stateErr, fs.ErrNotExist)
}

// withoutSigner returns the installation without its signer, so that the signer's files are
// not examined. It replaces the findings about the signer's process with a note that the
// signer may have moved.
func (in installation) withoutSigner(findings []health.Finding) (installation, []health.Finding) {
	in.parts = slices.DeleteFunc(slices.Clone(in.parts), func(p part) bool { return p.kind == signer })
	findings = slices.DeleteFunc(findings, func(f health.Finding) bool { return f.Topic == health.Process && f.Role == health.RoleSigner })
	moved := health.Finding{Level: health.Note, Topic: health.Signer, Name: "moved"}
	if in.HasHandedOverSigner() {
		moved.Text = "this machine has the configuration of a signer that was moved"
		moved.Advice = "when the new signer has signed, delete the old signer's files with `reprosign signer remove`"
	} else {
		// A signer that has just stopped looks like a signer that was moved by hand, until the coordinator asks it again.
		moved.Text = "the signer of this machine has just stopped, or runs on another machine"
		moved.Advice = "run `reprosign doctor` again in a minute; this note stays only if the signer runs elsewhere"
	}
	return in, append(findings, moved)
}
