package dashboard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// File extensions of binary and armored OpenPGP data.
const (
	endBinary  = ".sig"
	endArmored = ".asc"
)

const typeArmored = "application/pgp-signature"

// artifactOf converts a to an Artifact, with the download URLs of its signatures.
func artifactOf(release attest.Digest, a coordinator.ArtifactView) Artifact {
	out := Artifact{Artifact: a.Artifact, Signatures: []Signature{}}
	for _, s := range a.Signatures {
		base := fmt.Sprintf("/releases/%v/signatures/%s/%s", release, s.Certificate, url.PathEscape(artifactname.Short(a.Name)))
		out.Signatures = append(out.Signatures, Signature{
			Certificate: s.Certificate, Kind: s.Kind, Release: s.Release, Made: s.At, Binary: base + endBinary, Armored: base + endArmored,
		})
	}
	return out
}

// derivedFrom returns the kind of derived value that the agreed set has for file, or "". A
// derived value, such as an rpm header, is computed from a built file and voted on with it.
func derivedFrom(file string, v *coordinator.View, sets map[attest.Digest]attest.Artifacts) attest.Derivation {
	agreeingVote := slices.IndexFunc(v.Votes, func(vote coordinator.VoteView) bool { return vote.View == policy.ViewAgrees })
	if agreeingVote < 0 {
		return ""
	}
	for _, d := range attest.Derivations() {
		if _, ok := sets[v.Votes[agreeingVote].Set].Find(d.NameFor(file)); ok {
			return d
		}
	}
	return ""
}

// signature serves an artifact's signature, binary or armored depending on the file
// extension.
func (b *Board) signature(r *http.Request) (any, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	name, armored := strings.CutSuffix(r.PathValue("file"), endArmored)
	if !armored {
		var ok bool
		name, ok = strings.CutSuffix(name, endBinary)
		if !ok {
			return nil, errNoPage
		}
	}
	v, err := b.reader.View(r.Context(), id)
	if err != nil {
		return nil, err
	}
	for _, a := range v.Artifacts {
		for _, s := range a.Signatures {
			if !artifactname.Matches(a.Name, name) || s.Certificate != r.PathValue("certificate") || s.Kind != attest.DetachedBinary {
				continue
			}
			// The signature for an artifact, certificate and kind never changes, so clients
			// may cache it indefinitely.
			return signatureFile(s.Signature, name, armored, response.CacheForever), nil
		}
	}
	return nil, errNotFound
}

// signatureFile returns a binary signature as a download for the file name, armored if
// armored is true. cache is the value of Cache-Control.
func signatureFile(signature []byte, name string, armored bool, cache string) response.File {
	if armored {
		return response.File{Data: openpgp.Armor(signature), ContentType: typeArmored, Cache: cache, Name: name + endArmored}
	}
	return response.File{Data: signature, ContentType: response.TypeBinary, Cache: cache, Name: name + endBinary}
}

// certificate serves a signing key's certificate: <fingerprint>.asc is an OpenPGP
// certificate with its revocations, and <fingerprint>.der an X.509 certificate for Secure
// Boot.
func (b *Board) certificate(r *http.Request) (any, error) {
	if fingerprint, ok := strings.CutSuffix(r.PathValue("file"), ".der"); ok && attest.IsX509(fingerprint) {
		data, err := b.reader.Certificate(r.Context(), fingerprint)
		if err != nil {
			return nil, err
		}
		return response.File{Data: data, ContentType: "application/pkix-cert", Cache: response.CacheForever, Name: r.PathValue("file")}, nil
	}
	fingerprint, ok := strings.CutSuffix(r.PathValue("file"), endArmored)
	// An OpenPGP fingerprint has 40 hexadecimal digits in upper case.
	if !ok || len(fingerprint) != 40 || strings.Trim(fingerprint, "0123456789ABCDEF") != "" {
		return nil, errNoPage
	}
	data, err := b.reader.Certificate(r.Context(), fingerprint)
	if err != nil {
		return nil, err
	}
	c, err := openpgp.ParsePublished(data)
	if err != nil {
		return nil, err
	}
	revocations, err := b.reader.Revocations(r.Context())
	if err != nil {
		return nil, err
	}
	c = c.WithRevocations(revocations)
	return response.File{Data: c.Armor(), ContentType: "application/pgp-keys", Cache: response.CacheCheck, Name: fingerprint + endArmored}, nil
}

// evidence serves a release's evidence bundle. Clients must revalidate it, because it grows
// when another certificate signs. Once a later policy has replaced the release's policy, it
// can also gain a proof that the decision was logged before that.
func (b *Board) evidence(r *http.Request) (any, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	return b.bundle(r, id)
}

// bundle returns the evidence of release id as a download.
func (b *Board) bundle(r *http.Request, id attest.Digest) (response.File, error) {
	stored, err := b.reader.Evidence(r.Context(), id)
	if err != nil {
		return response.File{}, err
	}
	v, err := b.reader.View(r.Context(), id)
	if err != nil {
		return response.File{}, err
	}
	return b.evidenceFile(r, stored, evidenceName(v))
}

// evidenceName returns the file name under which a bundle is saved. The bundle of an unsigned release vouches
// for no file, so its name must keep people from mistaking it for the bundle of a signed release.
func evidenceName(v *coordinator.View) string {
	if v.SignedAt.IsZero() {
		return plainName(v) + ".unsigned.evidence.json"
	}
	return plainName(v) + ".evidence.json"
}

// plainName returns source_version_architecture of a release, for use as a file name.
func plainName(v *coordinator.View) string {
	return plainFileName(v.Source + "_" + v.Version + "_" + v.Architecture)
}

// plainFileName replaces slashes, backslashes and characters below U+0020 in name with
// underscores.
func plainFileName(name string) string {
	plain := func(r rune) rune {
		if r == '/' || r == '\\' || r < ' ' {
			return '_'
		}
		return r
	}
	return strings.Map(plain, name)
}

// Found is the response to a lookup by SHA-256: the artifact and its release.
type Found struct {
	Schema   string        `json:"schema"`
	State    bus.State     `json:"state"`
	Release  attest.Digest `json:"release"`
	Suite    string        `json:"suite"`
	Source   string        `json:"source"`
	Version  string        `json:"version"`
	Insecure bool          `json:"insecure"` // the release's policy is marked as insecure
	Artifact Artifact      `json:"artifact"`
	Evidence string        `json:"evidence,omitzero"`
	// Warning is set if the rebuilders did not agree on this file.
	Warning string `json:"warning,omitzero"`
}

// artifact looks up a file by its SHA-256. It does not search releases whose digests are
// still secret, because the response would reveal what other rebuilders have built.
func (b *Board) artifact(r *http.Request) (any, error) {
	sum, err := digestIn(r, "sha256")
	if err != nil {
		return nil, err
	}
	id, err := b.reader.ByArtifact(r.Context(), sum)
	if errors.Is(err, coordinator.ErrNotFound) {
		return b.undecidedArtifact(r.Context(), sum)
	}
	if err != nil {
		return nil, err
	}
	v, err := b.reader.View(r.Context(), id)
	if err != nil {
		return nil, err
	}
	out, err := b.foundIn(r.Context(), v)
	if err != nil {
		return nil, err
	}
	if v.HasEvidence && v.WithdrawnFile == "" {
		out.Evidence = fmt.Sprintf("/api/v1/artifacts/%v/evidence", sum)
	}
	for _, a := range v.Artifacts {
		if a.SHA256 == sum {
			out.Artifact = artifactOf(id, a)
			return out, nil
		}
	}
	return nil, errNotFound
}

func (b *Board) foundIn(ctx context.Context, v *coordinator.View) (Found, error) {
	insecure, err := b.marks.insecure(ctx, v.Policy)
	return Found{
		Schema: "reprosign.artifact.v1", State: v.State, Release: v.Release, Suite: v.Suite, Source: v.Source, Version: v.Version, Insecure: insecure,
	}, err
}

// differingArtifact returns the [Found], with a warning, for a file that was built or
// published but not agreed on.
func (b *Board) differingArtifact(ctx context.Context, sum attest.Digest) (any, error) {
	file, err := b.reader.DifferingFile(ctx, sum)
	if err != nil {
		return nil, err
	}
	v, err := b.reader.View(ctx, file.Release)
	if err != nil {
		return nil, err
	}
	sets, err := b.reader.Sets(ctx, file.Release)
	if err != nil {
		return nil, err
	}
	files, warning := sets[file.Set], "The rebuilders did not agree on this file. At least one of them built it"
	switch {
	// No rebuilder's set has the file, so it is from the publisher's own build.
	case file.Set.IsZero():
		if files, err = b.reader.Published(ctx, file.Release); err != nil {
			return nil, err
		}
		warning = "No rebuilder got this file. It is the published one"
	case len(v.Artifacts) > 0:
		warning = "This is not the file that the rebuilders agreed on. At least one of them built it"
	}
	for _, a := range files {
		if a.SHA256 != sum {
			continue
		}
		out, err := b.foundIn(ctx, v)
		out.Artifact = artifactOf(file.Release, coordinator.ArtifactView{Artifact: a})
		out.Warning = fmt.Sprintf("%s for the release of %s %s (%s) in %s.", warning, v.Source, v.Version, v.Architecture, v.Suite)
		return out, err
	}
	return nil, errNotFound
}

// artifactEvidence serves the evidence with which a user verifies a file. Offline verifiers
// cannot know of a withdrawal, so it refuses while any file of the release is withdrawn. A
// rollback withdraws only the packages of a release, whose other files are just as bad.
func (b *Board) artifactEvidence(r *http.Request) (any, error) {
	sum, err := digestIn(r, "sha256")
	if err != nil {
		return nil, err
	}
	id, err := b.reader.ByArtifact(r.Context(), sum)
	if err != nil {
		return nil, err
	}
	v, err := b.reader.View(r.Context(), id)
	if err != nil {
		return nil, err
	}
	if v.WithdrawnFile != "" {
		return nil, &problem{http.StatusGone, "Withdrawn", "Do not use this file: " + v.WithdrawnFile}
	}
	return b.bundle(r, id)
}

// artifactPage redirects from a file's SHA-256, given in the path or the query, to the page
// of its release. If no release agreed on the file, an approved or withdrawn file redirects
// to the search. A file that differed redirects to its release, whose page highlights it.
func (b *Board) artifactPage(r *http.Request) (any, error) {
	if r.PathValue("sha256") == "" {
		r.SetPathValue("sha256", r.URL.Query().Get("sha256"))
	}
	sum, err := digestIn(r, "sha256")
	if err != nil {
		return nil, err
	}
	id, err := b.reader.ByArtifact(r.Context(), sum)
	if err == nil {
		return link("/releases/" + id.String()), nil
	}
	if !errors.Is(err, coordinator.ErrNotFound) {
		return nil, err
	}
	if found, err := b.reader.Approved(r.Context(), coordinator.ApprovedFilter{SHA256: sum.String()}, 1); len(found) > 0 || err != nil {
		return link("/search?q=" + sum.String()), err
	}
	if w, err := b.withdrawalOf(r.Context(), sum); w != nil || err != nil {
		return link("/search?q=" + sum.String()), err
	}
	file, err := b.reader.DifferingFile(r.Context(), sum)
	return link(fmt.Sprintf("/releases/%v?file=%v", file.Release, sum)), err
}

// votes serves the signed statements of rebuilders about a release as an [evidence.Votes]
// file, with the artifact sets and policies that are needed to check them. It responds with
// 404 while the release's digests are secret.
func (b *Board) votes(r *http.Request) (any, error) {
	v, err := b.disclosedRelease(r)
	if err != nil {
		return nil, err
	}
	id := v.Release
	opening, statements, err := b.reader.Statements(r.Context(), id)
	if err != nil {
		return nil, err
	}
	sets, err := b.reader.Sets(r.Context(), id)
	if err != nil {
		return nil, err
	}
	policies, err := b.reader.Policies(r.Context())
	if err != nil {
		return nil, err
	}
	out := evidence.Votes{MediaType: evidence.VotesMediaType, Opening: opening, Statements: statements, Sets: []attest.Artifacts{}}
	for _, digest := range slices.SortedFunc(maps.Keys(sets), func(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) }) {
		out.Sets = append(out.Sets, sets[digest])
	}
	slices.Reverse(policies) // now oldest first
	// End the chain of policies with the one under which the release was opened.
	if i := slices.IndexFunc(policies, func(e *attest.Envelope) bool { return e.Digest() == v.Policy }); i >= 0 {
		policies = policies[:i+1]
	}
	out.Policies = policies[max(0, len(policies)-evidence.MaxPolicies):]
	data, err := out.Encode()
	if err != nil {
		return nil, err
	}
	return response.File{Data: append(data, '\n'), ContentType: response.TypeJSON, Cache: response.CacheCheck, Name: plainName(v) + ".votes.json"}.Compressed(r)
}

// mostWithdrawn is the maximum number of withdrawn files on the page about indexes.
const mostWithdrawn = 200

// withdrawalOf returns the newest withdrawal in force in which an admin has named the file
// with the SHA-256 sum, or nil if there is none. It does not find withdrawals of whole
// releases.
func (b *Board) withdrawalOf(ctx context.Context, sum attest.Digest) (*coordinator.FileWithdrawal, error) {
	if sum.IsZero() {
		return nil, nil
	}
	found, err := b.reader.FileWithdrawals(ctx, sum, 1)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// undecidedArtifact handles the lookup of a file that is in no release's decision. If an
// admin has withdrawn the file, it returns a 404 error that says so. Otherwise, if the file
// is publicly known as a build that the rebuilders did not agree on, it returns a [Found]
// with a warning. Any other file gets the 404 error of [Board.notRebuiltError].
func (b *Board) undecidedArtifact(ctx context.Context, sum attest.Digest) (any, error) {
	w, err := b.withdrawalOf(ctx, sum)
	if err != nil {
		return nil, err
	}
	if w != nil {
		return nil, &problem{http.StatusNotFound, "Withdrawn", fmt.Sprintf("This file was withdrawn by admin %s (log entry %d): %s", w.By, w.LogIndex, w.Reason)}
	}
	if found, err := b.differingArtifact(ctx, sum); !errors.Is(err, coordinator.ErrNotFound) {
		return found, err
	}
	return nil, b.notRebuiltError(ctx, sum)
}

// describeWithdrawal says what the withdrawal with this digest is about.
func (b *Board) describeWithdrawal(ctx context.Context, statement attest.Digest) (string, error) {
	body, err := b.reader.Body(ctx, statement)
	if err != nil {
		return "", err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return "", err
	}
	if w, err := attest.ParseWithdrawal(e.Payload); err == nil && !w.File.IsZero() {
		return "A file was withdrawn: " + w.File.Short(), nil
	}
	return wordsOfRecord[attest.RecordWithdrawal], nil
}

// describeAdminsApproval describes the logged approval with the digest statement. It has
// special texts for a lift, an exemption of packages by name, and a rollback, and a general
// text for other approvals. A lift cancels a withdrawal, or frees a "lost name": a file
// name that stays reserved after a restore from backup has dropped its log entry.
func (b *Board) describeAdminsApproval(ctx context.Context, statement attest.Digest) (string, error) {
	body, err := b.reader.Body(ctx, statement)
	if err != nil {
		return "", err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return "", err
	}
	if a, err := attest.ParseApproval(e.Payload); err == nil && a.Kind == attest.ApprovalLift {
		return "The admins lifted a withdrawal or a lost name", nil
	}
	if x, err := attest.ParseNameExemption(e.Payload); err == nil {
		return "The admins exempted packages of suite " + x.Suite + " by name", nil
	}
	if r, err := attest.ParseRollback(e.Payload); err == nil {
		return "The admins permitted a rollback in index " + r.Index + " of suite " + r.Suite, nil
	}
	return wordsOfRecord[attest.RecordApproval], nil
}
