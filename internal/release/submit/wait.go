package submit

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/download"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// followedAtOnce is the maximum number of releases that are followed concurrently. A
// coordinator allows about 2,000 waiting status requests from all clients together.
const followedAtOnce = 128

// WaitOptions say what [Client.Wait] waits for.
type WaitOptions struct {
	Until bus.State // the state to wait for: agreed, logged or signed
	// EvidenceDir, if set, gets each verified bundle as RELEASE.evidence.json. The directory
	// is created if needed.
	EvidenceDir string
	// Directories holds the directories that the user has named as targets
	// ([Targets].Directories). If EvidenceDir or OutDir is one of them, the verified files
	// below it also get their signatures NAME.asc, as [verify.Directory] requires.
	Directories []string
	// OutDir, if set, gets the artifacts of each verified release, their signatures, and its
	// evidence. It is created if needed. The client must be connected as a publisher.
	OutDir string
	// BinarySignatures also writes a binary signature NAME.sig for each artifact in OutDir.
	BinarySignatures bool
	// Local lists files that are copied to OutDir, instead of being downloaded, if they
	// have the content of an artifact.
	Local []string
	// WithdrawHeld withdraws a release as soon as it is held, which means that too many
	// operators have built different files. The withdrawal makes the votes public, so that
	// the result can name these operators. The targets must be requests of this publisher.
	WithdrawHeld bool
}

// sidecarDir returns the element of o.Directories that contains file, if it is also
// EvidenceDir or OutDir, so that the signature and the evidence of file are written there.
// Otherwise it returns "".
func (o WaitOptions) sidecarDir(file string) string {
	for _, dir := range o.Directories {
		below, err := filepath.Rel(dir, file)
		if file != "" && err == nil && filepath.IsLocal(below) && (osfile.Same(dir, o.EvidenceDir) || osfile.Same(dir, o.OutDir)) {
			return dir
		}
	}
	return ""
}

// WaitResult is the outcome of waiting for one target.
type WaitResult struct {
	Target  query.Target
	Release *query.Release   // the last status seen; nil if the release was never found
	Report  *evidence.Report // nil if nothing was verified
	Err     error            // why the release did not reach the state, or was not verified or saved
	Files   []string         // the paths of its artifacts in WaitOptions.OutDir; set only in the first result for a release

	// bundle is the encoded evidence.
	bundle      []byte
	preferred   []string // the certificates whose signatures go beside the files
	revocations []string // warnings about the keys that signed the release
}

// Wait follows the releases of targets until they reach the state o.Until or end, or until
// c.Deadline. It returns a result for each target, in the same order, and saves files as o
// specifies. The evidence of a signed release is verified against c.Trust, which must be
// set if o.Until is "signed".
func (c *Client) Wait(ctx context.Context, targets []query.Target, o WaitOptions) []WaitResult {
	defer c.Progress.Idle()
	results := make([]WaitResult, len(targets))
	var done atomic.Int64
	var all errgroup.Group
	all.SetLimit(followedAtOnce)
	for i, t := range targets {
		all.Go(func() error {
			results[i] = c.waitFor(ctx, t, o)
			c.Progress.Activityf("%d of %d done", done.Add(1), len(targets))
			return nil
		})
	}
	_ = all.Wait() // the errors are in the results
	c.warnOfRenamedAssets(results)
	if o.OutDir != "" || o.EvidenceDir != "" {
		c.prepareForUsers(ctx, results)
	}
	if o.OutDir != "" {
		c.saveFiles(ctx, results, o)
	}
	for i := range results {
		r := &results[i]
		if r.Report == nil || r.Err != nil {
			continue
		}
		r.Err = r.saveSignature(o)
		if r.Err == nil && o.EvidenceDir != "" {
			r.Err = download.SaveEvidence(o.EvidenceDir, r.bundle)
		}
		// Check what was written as reprosign verify would check that directory.
		if dir := o.sidecarDir(r.Target.File); dir != "" && r.Err == nil {
			r.Err = verify.Written(dir, r.Report.Release, []string{r.Target.File}, c.Trust)
		}
	}
	return results
}

// prepareForUsers adapts each verified result to the newest policy: it chooses the
// preferred certificates, and adds a proof to the evidence if users need one. The proof
// shows that the decision was logged before its policy ended. prepareForUsers runs after
// the wait, because the policy may have changed in the meantime.
func (c *Client) prepareForUsers(ctx context.Context, results []WaitResult) {
	newestTrust := sync.OnceValues(func() (*publisher.NewestTrust, error) { return c.NewestTrust(ctx) })
	withProof := map[attest.Digest][]byte{} // several targets may name one release
	for i := range results {
		r := &results[i]
		if r.Report == nil || r.Err != nil {
			continue
		}
		newest, err := newestTrust()
		if err != nil {
			r.Err = err
			continue
		}
		r.preferred = newest.Preferred(r.Report)
		if r.Report.Policy.Digest == newest.Policy().Digest {
			continue // Only evidence of an ended policy can need a proof.
		}
		release := r.Report.Release
		if withProof[release] == nil {
			withProof[release], r.Err = newest.AddProof(ctx, r.Release.Title(), r.bundle)
		}
		r.bundle = withProof[release]
	}
}

func (c *Client) waitFor(ctx context.Context, t query.Target, o WaitOptions) WaitResult {
	r := WaitResult{Target: t}
	f := follower{client: c, target: t, until: o.Until, deadline: c.Deadline, withdrawHeld: o.WithdrawHeld}
	status, err := f.follow(ctx)
	if status != nil {
		r.Release = t.Describe(status)
	}
	switch {
	case err != nil:
		r.Err = err
	case !bus.Reached(status.State, o.Until):
		r.Err = r.Release.NotSigned()
	// Verify if the caller waits for the signature. If it waits for an earlier state,
	// verify only a release that happens to be signed, and only if there is a trust file.
	case o.Until == bus.StateSigned || bus.Reached(status.State, bus.StateSigned) && c.Trust.Policy != nil:
		r.Report, r.bundle, r.Err = c.VerifyRelease(ctx, t, status)
	}
	if r.Report != nil {
		r.revocations = query.RevocationWarnings(ctx, c.Conn, r.Release)
	}
	if r.Err != nil && ctx.Err() != nil {
		r.Err = failure.Advise(failure.Newf(failure.Interrupted, "interrupted"), "run the command again to continue")
	}
	return r
}

// Caveats returns the warnings that a user should read before relying on the result.
func (r WaitResult) Caveats() []string {
	if r.Err != nil {
		return nil
	}
	if r.Report == nil {
		return []string{"nothing was verified: this is only what the coordinator reports"}
	}
	caveats := append(r.Report.Caveats(), r.revocations...)
	// The target names neither this release, nor its request, nor one of its files. Only
	// the coordinator's word links the two.
	if t := r.Target; t.File == "" && t.Request.IsZero() && t.Digest != r.Report.Release && t.Digest != r.Report.Decision.Request && !publisher.HasArtifact(r.Report, t.Digest) {
		caveats = append(caveats, fmt.Sprintf("the coordinator reports this as the next attempt at release %v; that was not verified", t.Digest))
	}
	return caveats
}

// NeedsNewerTrust reports whether the result is marked as insecure or unwitnessed although
// the policy of the release is not, and the trust file is older than that policy. A newer
// trust file may then remove the warning.
func (r WaitResult) NeedsNewerTrust() bool {
	if r.Err != nil || r.Report == nil {
		return false
	}
	releasePolicy := r.Report.Policy
	if releasePolicy.Serial <= r.Report.Pinned.Serial {
		return false
	}
	return r.Report.Insecure && !releasePolicy.Insecure || r.Report.Unwitnessed && releasePolicy.Witnessed()
}

// saveSignature writes the detached signature beside the target's file, if that file is in
// one of the directories that [WaitOptions.sidecarDir] selects. It replaces an existing
// signature file only if that holds another signature from the same evidence.
func (r WaitResult) saveSignature(o WaitOptions) error {
	if o.sidecarDir(r.Target.File) == "" {
		return nil
	}
	// The file's digest is not in the decision, so a signature was embedded after the
	// build. A detached signature would not be valid for it.
	if !publisher.HasArtifact(r.Report, r.Target.Digest) {
		return nil
	}
	bundle, err := evidence.Parse(r.bundle)
	if err != nil {
		return err
	}
	name := verify.DecidedName(r.Report, filepath.Base(r.Target.File))
	signature := export.Signatures(bundle, r.preferred)[name]
	if signature == nil { // The file has the name that apt gives it, not its decided name.
		return nil
	}
	path := r.Target.File + verify.ArmoredEnding
	armored := openpgp.Armor(signature)
	if !osfile.NameExists(path) {
		return userfile.Write(path, armored, false)
	}
	// Leave a file alone that does not come from this evidence.
	if !slices.Contains(verify.DetachedBeside(r.Target.File, name, bundle), path) {
		return nil
	}
	if same, err := signindex.FileMatches(path, publisher.RepositoryFile(armored)); err != nil || same {
		return err
	}
	return userfile.Write(path, armored, true) // true replaces the existing file.
}

// saveFiles writes the files of each verified release in results to o.OutDir. It updates
// the results in place, by setting Files or Err. A release that occurs in several results
// is saved once, and only the first of them gets Files.
func (c *Client) saveFiles(ctx context.Context, results []WaitResult, o WaitOptions) {
	options := download.Options{Dir: o.OutDir, BinarySignatures: o.BinarySignatures, Local: slices.Clone(o.Local)}
	for _, r := range results {
		if r.Target.File != "" {
			options.Local = append(options.Local, r.Target.File)
		}
	}
	saved := map[attest.Digest]*WaitResult{} // several targets may name one release
	for i := range results {
		r := &results[i]
		switch {
		case r.Err != nil || r.Report == nil: // The release has failed, or was not verified.
		case saved[r.Report.Release] != nil:
			r.Err = saved[r.Report.Release].Err
		default:
			saved[r.Report.Release] = r
			r.Files, r.Err = download.Release(ctx, c.Client, download.Verified{Report: r.Report, Bundle: r.bundle, Preferred: r.preferred}, options)
			if ctx.Err() != nil && r.Err != nil {
				r.Err = failure.Advise(failure.Newf(failure.Interrupted, "interrupted"), "run the command again to continue")
			} else if r.Err != nil {
				r.Err = fmt.Errorf("getting the files of %s: %w", r.Release.Title(), r.Err)
			}
		}
	}
}
