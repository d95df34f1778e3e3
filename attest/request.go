package attest

import (
	"bytes"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Request asks the rebuilders to build a package, and the signer to sign it. A publisher
// signs the request. It holds no time and no counter, so a publisher who submits it again
// gets the same release, not a new one.
type Request struct {
	Publisher    string
	Suite        string
	Source       string // source name
	Version      string
	Architecture string
	Recipe       Recipe
	// Inputs is the digest of a description of the build inputs, such as a .buildinfo file.
	// It is zero if the recipe is enough.
	Inputs Digest
	// Claim is the digest of the publisher's [Claim] about files that it built itself, zero
	// if there are none.
	Claim Digest
	// ClaimPublic says that the publisher's files are public already, so that a rebuilder
	// could copy their digests. [Decision].Blind is then false.
	ClaimPublic bool
}

const sourceSubject = "source"

// Check returns nil if the request is well-formed, else an error that wraps [ErrMalformed].
func (r Request) Check() error {
	for what, name := range map[string]string{"publisher": r.Publisher, "suite": r.Suite} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("release request: %s: %w", what, err)
		}
	}
	for _, t := range []struct{ what, s string }{
		{"source name", r.Source}, {"version", r.Version}, {"architecture", r.Architecture},
	} {
		if err := checkText(t.what, t.s); err != nil {
			return fmt.Errorf("release request: %w", err)
		}
	}
	if r.ClaimPublic && r.Claim.IsZero() {
		return fmt.Errorf("release request: %w", malformed("claim is public, but there is none"))
	}
	if err := r.Recipe.Check(); err != nil {
		return fmt.Errorf("release request: %w", err)
	}
	return nil
}

// Encode returns the request in canonical JSON: the payload of its envelope. It fails if [Request.Check] does.
func (r Request) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

func (r *Request) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"architecture":`, &r.Architecture)
	w.HexUnlessZero(`,"claim":"`, r.Claim[:])
	w.Mark(`,"claimPublic":true`, &r.ClaimPublic)
	w.HexUnlessZero(`,"inputs":"`, r.Inputs[:])
	canonical.Word(w, `,"publisher":`, &r.Publisher)
	w.Text(`,"recipe":`)
	r.Recipe.walk(w)
	canonical.Word(w, `,"source":`, &r.Source)
	canonical.Word(w, `,"suite":`, &r.Suite)
	canonical.Word(w, `,"version":`, &r.Version)
	source, err := r.Recipe.SourceDigest()
	if err != nil {
		w.Fail(err)
	}
	w.HexAgain(`},"predicateType":"`+RequestType+oneSubject+`"`, source[:])
	w.Text(`},"name":"` + sourceSubject + `"}]}`)
}

// Seal signs the request with the publisher's key.
func (r Request) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("release request", r.Publisher, key, r.Encode)
}

// ParseRequest reads a payload and verifies no signature; [OpenRequest] does both.
func ParseRequest(payload []byte) (Request, error) {
	return parseStatement[Request]("release request", payload)
}

// OpenRequest verifies the signature with the key of the publisher that the
// request names, and returns the request.
func OpenRequest(e *Envelope, publishers Keys) (Request, error) {
	return openStatement("release request", e, ParseRequest, func(r Request) string { return r.Publisher }, publishers)
}

// Limits of recipes.
const (
	// MaxRecipe is the size limit of a recipe in canonical JSON, in bytes.
	MaxRecipe = 64 << 10

	maxParameters = 64
	maxParameter  = 4096
	maxSources    = 256
	maxURLs       = 8
	maxURL        = 2048
)

// Recipe tells an agent how to build: with which back-end, which parameters and which
// source files. Each back-end defines and checks its own parameters. If a parameter names
// an executable, the agent's operator must have installed it, with the given SHA-256.
type Recipe struct {
	Backend    string            `json:"backend"`
	Parameters map[string]string `json:"parameters"`
	Sources    []Source          `json:"sources"`
}

// Source is one source file. Size is in bytes. An agent tries the URLs in their order, and
// accepts only a file with this size and digest.
type Source struct {
	Name   string   `json:"name"`
	SHA256 Digest   `json:"sha256"`
	Size   int64    `json:"size"`
	URLs   []string `json:"urls"`
}

// Check returns nil if the recipe is well-formed, else an error that wraps [ErrMalformed].
// Whether a back-end accepts the parameters is not checked here.
func (r Recipe) Check() error {
	if err := CheckName(r.Backend); err != nil {
		return malformed("recipe: back-end: %w", err)
	}
	if len(r.Parameters) > maxParameters {
		return malformed("recipe: %d parameters, at most %d allowed", len(r.Parameters), maxParameters)
	}
	for k, v := range r.Parameters {
		if err := checkText("parameter name", k); err != nil {
			return malformed("recipe: %w", err)
		}
		if len(v) > maxParameter || !isPrintable(v) {
			return malformed("recipe: parameter %q is longer than %d bytes, not UTF-8 or contains a control character", k, maxParameter)
		}
	}
	if len(r.Sources) == 0 || len(r.Sources) > maxSources {
		return malformed("recipe: %d sources, 1 to %d allowed", len(r.Sources), maxSources)
	}
	for i, s := range r.Sources {
		if err := s.check(); err != nil {
			return malformed("recipe: %w", err)
		}
		if i > 0 && r.Sources[i-1].Name >= s.Name {
			return malformed("recipe: source %q is not sorted by name, or listed twice", s.Name)
		}
	}
	data, err := writeStatement(r.walk)
	if err != nil {
		return malformed("recipe: %w", err)
	}
	if len(data) > MaxRecipe {
		return malformed("recipe: %d bytes, at most %d allowed", len(data), MaxRecipe)
	}
	return nil
}

func (s Source) check() error {
	if err := CheckArtifactName(s.Name); err != nil {
		return malformed("source: %w", err)
	}
	sizeInRange := s.Size >= 0 && s.Size <= MaxArtifactSize
	if !sizeInRange || s.SHA256.IsZero() {
		return malformed("source %q: size %d or digest missing", s.Name, s.Size)
	}
	if len(s.URLs) > maxURLs {
		return malformed("source %q: %d URLs, at most %d allowed", s.Name, len(s.URLs), maxURLs)
	}
	for _, u := range s.URLs {
		if err := CheckURL(u); err != nil {
			return malformed("source %q: %w", s.Name, err)
		}
	}
	return nil
}

// CheckURL returns nil if u is an absolute https, http or file URL of at most 2,048 bytes
// without credentials and fragment, else an error that wraps [ErrMalformed].
func CheckURL(u string) error {
	if isPlainURL(u) {
		return nil
	}
	if strings.ContainsAny(u, "@?") {
		return malformed("the address is not a plain https, http or file URL, and is not shown, because it may hold a password")
	}
	return malformed("%q is not a plain https, http or file URL", clip(u))
}

// isPlainURL reports whether u is an absolute URL without credentials and fragment. It does not use
// package net/url, whose rules change from one Go version to the next.
func isPlainURL(u string) bool {
	if len(u) > maxURL || !isPrintableASCII(u) || strings.ContainsAny(u, "#\"<>\\^`{|}") {
		return false
	}
	scheme, rest, _ := strings.Cut(u, "://")
	host, _, ok := strings.Cut(rest, "/")
	switch scheme {
	case "https", "http":
		return ok && host != "" && !strings.ContainsAny(host, "@?")
	case "file":
		return ok && host == ""
	}
	return false
}

// SourceDigest returns one digest for all source files: the SHA-256 of the canonical JSON
// array of {name, sha256, size}. It does not depend on the URLs.
func (r Recipe) SourceDigest() (Digest, error) {
	data, err := writeStatement(func(w *canonical.Walk) {
		canonical.List(w, "", &r.Sources, func(s *Source) {
			canonical.Word(w, `{"name":`, &s.Name)
			w.Hex(`,"sha256":`, s.SHA256[:])
			canonical.Number(w, `,"size":`, &s.Size)
			w.Text(`}`)
		})
	})
	if err != nil {
		return Digest{}, err
	}
	return SHA256(data), nil
}

func (r *Recipe) walk(w *canonical.Walk) {
	canonical.Word(w, `{"backend":`, &r.Backend)
	w.Words(`,"parameters":`, &r.Parameters)
	canonical.List(w, `,"sources":`, &r.Sources, func(s *Source) {
		canonical.Word(w, `{"name":`, &s.Name)
		w.Hex(`,"sha256":`, s.SHA256[:])
		canonical.Number(w, `,"size":`, &s.Size)
		canonical.List(w, `,"urls":`, &s.URLs, func(u *string) { canonical.Word(w, "", u) })
		w.Text(`}`)
	})
	w.Text(`}`)
}

// GitBackend is the back-end that builds a tagged commit of a Git repository.
const GitBackend = "git"

// GitSource identifies the source code that a recipe of [GitBackend] builds. Rebuilders
// verify the commit and the image. They authenticate the tag only if the policy has keys
// for the source's tags. Repository is not verified: the publisher may set it to any text.
type GitSource struct {
	Repository string `json:"repository"`
	Tag        string `json:"tag"`
	Commit     string `json:"commit"`
	Image      string `json:"image,omitzero"` // NAME@sha256:DIGEST, if the build runs in a container image
	// Subdirectory is the path of the project in the repository. It is empty for the root.
	Subdirectory string `json:"subdirectory,omitzero"`
}

// Git returns the repository, tag, commit, image and subdirectory from the recipe's
// parameters, without validating them. ok is false for a recipe of another back-end.
func (r Recipe) Git() (g GitSource, ok bool) {
	if r.Backend != GitBackend {
		return GitSource{}, false
	}
	p := r.Parameters
	return GitSource{Repository: p["repository"], Tag: p["tag"], Commit: p["commit"], Image: p["image"], Subdirectory: p["subdirectory"]}, true
}

// PartialSalt begins the salt of a claim about some of the files that are built. The
// salt is hidden in the request, so nobody but the publisher decides whether other files
// may be built too. The other 24 bytes are random.
const PartialSalt = "partial:"

// Claim is the set digest of the files that the publisher built itself, with a random
// salt. Only the coordinator gets it at first. The public request holds the hash of
// both, so that no rebuilder can copy the result. The evidence reveals the claim later.
type Claim struct {
	// Files are the claimed files, if others may be built too. Without them the claim is
	// about all files. It is a pointer so that claims stay comparable.
	Files *Artifacts `json:"files,omitzero"`
	Salt  Digest     `json:"salt"` // 32 random bytes, see [PartialSalt]
	Set   Digest     `json:"set"`
}

// Digest returns SHA-256(salt ‖ set digest), which is [Request].Claim.
func (c Claim) Digest() Digest {
	return SHA256(append(c.Salt[:], c.Set[:]...))
}

// Matches reports whether salted, from a request, is the digest of c. If c has Files, they
// must also be the claimed set, and the salt must allow others beside them.
func (c Claim) Matches(salted Digest) bool {
	if c.Files != nil {
		set, err := c.Files.SetDigest()
		if err != nil || set != c.Set {
			return false
		}
		// The request's digest does not cover Files. Without this check, whoever passes the claim on
		// could turn a claim about all files into a claim about some of them.
		if !bytes.HasPrefix(c.Salt[:], []byte(PartialSalt)) {
			return false
		}
	}
	d := c.Digest()
	return subtle.ConstantTimeCompare(d[:], salted[:]) == 1
}

// Contradicted returns the claimed files that a build lacks, or has with other bytes. Only
// a claim with Files can tell. The build is sorted by name, as every set is.
func (c Claim) Contradicted(built Artifacts) Artifacts {
	if c.Files == nil {
		return nil
	}
	var other Artifacts
	for _, f := range *c.Files {
		if b, ok := built.Find(f.Name); !ok || b != f {
			other = append(other, f)
		}
	}
	return other
}

// Beside returns the claim in the form that is shown beside the agreed files. If the claimed files
// are exactly the agreed files, it leaves out Files, so that versions without that field can read it.
func (c *Claim) Beside(agreed Artifacts) *Claim {
	if c == nil || c.Files == nil || !slices.Equal(*c.Files, agreed) {
		return c
	}
	return &Claim{Salt: c.Salt, Set: c.Set}
}

// MaxAttempts is how often one request can be opened.
const MaxAttempts = 100

// Opening starts a release. A coordinator signs it. Its digest is the release id. A
// statement that names the release id therefore belongs to exactly this request, this
// policy and this attempt.
type Opening struct {
	Coordinator  string // name of the opening key
	Request      Digest
	Policy       Digest
	PolicySerial uint64
	Attempt      int    // counts from 1
	Nonce        Digest // 32 random bytes
	Opened       Time
	Deadline     Time // votes committed later are rejected
}

// maxSerial keeps policy serials exact in JSON.
const maxSerial = 1<<53 - 1

// isPolicySerial reports whether a policy can have this serial.
func isPolicySerial(serial uint64) bool { return serial >= 1 && serial <= maxSerial }

// Check returns nil if the opening is well-formed, else an error that wraps [ErrMalformed].
func (o Opening) Check() error {
	if err := CheckName(o.Coordinator); err != nil {
		return fmt.Errorf("opening: coordinator: %w", err)
	}
	if o.Request.IsZero() || o.Policy.IsZero() || o.Nonce.IsZero() {
		return fmt.Errorf("opening: %w", malformed("request, policy or nonce missing"))
	}
	attemptInRange := o.Attempt >= 1 && o.Attempt <= MaxAttempts
	if !attemptInRange || !isPolicySerial(o.PolicySerial) {
		return fmt.Errorf("opening: %w", malformed("attempt %d or policy serial %d out of range", o.Attempt, o.PolicySerial))
	}
	if o.Opened.IsZero() || o.Deadline <= o.Opened {
		return fmt.Errorf("opening: %w", malformed("deadline %v is not after %v", o.Deadline, o.Opened))
	}
	return nil
}

// Encode returns the opening in canonical JSON: the payload of its envelope. It fails if [Opening.Check] does.
func (o Opening) Encode() ([]byte, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	return writeStatement(o.walk)
}

func (o *Opening) walk(w *canonical.Walk) {
	canonical.Number(w, beginStatement+`{"attempt":`, &o.Attempt)
	canonical.Word(w, `,"coordinator":`, &o.Coordinator)
	walkTime(w, `,"deadline":`, &o.Deadline)
	w.Hex(`,"nonce":`, o.Nonce[:])
	walkTime(w, `,"opened":`, &o.Opened)
	w.Hex(`,"policy":`, o.Policy[:])
	canonical.Number(w, `,"policySerial":`, &o.PolicySerial)
	w.Hex(`,"request":`, o.Request[:])
	w.HexAgain(`},"predicateType":"`+OpeningType+oneSubject+`"`, o.Request[:])
	w.Text(`},"name":"release-request"}]}`)
}

// Seal signs the opening with an opening key.
func (o Opening) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("opening", o.Coordinator, key, o.Encode)
}

// ParseOpening reads a payload and verifies no signature; [OpenOpening] does both.
func ParseOpening(payload []byte) (Opening, error) {
	return parseStatement[Opening]("opening", payload)
}

// OpenOpening verifies the signature with the opening key of the coordinator that the
// opening names, and returns the opening.
func OpenOpening(e *Envelope, coordinators Keys) (Opening, error) {
	return openStatement("opening", e, ParseOpening, func(o Opening) string { return o.Coordinator }, coordinators)
}
