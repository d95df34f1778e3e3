package backend

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// addDerived computes the derived values that rules select from the artifacts in dir, and
// adds them to r.Artifacts. A derived value is something that signing needs from a built
// file, such as its Authenticode digest or its rpm header. Rebuilders vote on it like on a
// file, because the signer does not see the files.
func (r *Report) addDerived(ctx context.Context, rules derive.Rules, dir string) error {
	for _, file := range r.Artifacts.Files() {
		d, ok := rules.For(file.Kind)
		if !ok {
			continue
		}
		err := r.addValue(ctx, d, dir, file)
		if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
			return err // the disk's fault, not the file's
		}
		if err != nil {
			return &Failure{Outcome: attest.BuildFailed, Err: &explained{fmt.Errorf("deriving %s from output %q: %w", d, file.Name, err), map[string]string{
				attest.EnvironmentCause:  string(attest.CauseSource),
				attest.EnvironmentFound:  file.Name + ": " + err.Error(),
				attest.EnvironmentRemedy: "ask the publisher to fix how this file is built",
			}}}
		}
	}
	if err := r.Artifacts.Check(); err != nil {
		return failuref(attest.BuildFailed, "%w", err)
	}
	return nil
}

// addValue adds the value that d derives from file to r.Artifacts. It does nothing if the
// file has no such value.
func (r *Report) addValue(ctx context.Context, d attest.Derivation, dir string, file attest.Artifact) error {
	f, err := os.OpenInRoot(dir, file.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	value, err := derive.Value(d, cancelableReaderAt(ctx, f), file)
	if err != nil || value == nil {
		return err
	}
	a, state, err := d.Hash(value, file.Name)
	if err != nil {
		return err
	}
	r.insert(a, state)
	return nil
}
