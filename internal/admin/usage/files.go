package usage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/publish"
)

// textArgument describes the first argument of a command that does not accept a binary file
// there: the expected kind of argument, and the advice for a wrong one.
type textArgument struct{ expected, advice string }

var (
	policyArgument   = textArgument{"a policy", "name a policy or a trust file, such as trust.json"}
	evidenceArgument = textArgument{"evidence", "name the file's evidence, which ends in .evidence.json; reprosign verify FILE checks the file itself"}

	// textArguments lists the commands to which users pass a package by mistake.
	textArguments = map[string]textArgument{
		"reprosign submit": {"a source", "submit the .dsc, Git tag or recipe that it was built from, and name your build with --claim FILE"},
		"reprosign sign": {
			"an approval",
			"to have a package rebuilt and signed, pass its source to reprosign submit; a file that cannot be rebuilt needs reprosign approve first",
		},
		"reprosign evidence show":    evidenceArgument,
		"reprosign evidence extract": evidenceArgument,
		"reprosign policy show":      policyArgument,
		"reprosign policy check":     policyArgument,
		"reprosign policy sign":      policyArgument,
		"reprosign trust new":        policyArgument,
		"reprosign nats-config":      policyArgument,
	}
)

// CommandsWithTextArgument returns the commands whose first argument must not be a binary
// file.
func CommandsWithTextArgument() []string { return slices.Collect(maps.Keys(textArguments)) }

// CheckFirstArgument returns a usage error for a file or a Git branch in place of a
// repository's directory, and for a binary file in place of a text file. Call it before the
// command runs, which would fail with a less helpful error.
func (c Command) CheckFirstArgument() error {
	if err := c.checkBranchAsDirectory(); err != nil {
		return err
	}
	if c.Path == "reprosign publish" && c.Flags["remote"] == "" && len(c.Args) > 0 && isRegular(c.Args[0]) {
		err := failure.Usagef("%s is a file, but the first argument is the directory of the repository", c.Args[0])
		err = failure.Advise(err, "or name a bucket or a Git branch with --remote")
		return failure.Advise(err, "run: reprosign publish DIRECTORY %s", words.Shell(c.Args[0]))
	}
	want, ok := textArguments[c.Path]
	if !ok || len(c.Args) == 0 || !isBinary(c.Args[0]) {
		return nil
	}
	err := failure.Usagef("%s is a package or another binary file, not %s", c.Args[0], want.expected)
	return failure.Advise(failure.Advise(err, "if it is text, save it as UTF-8"), "%s", want.advice)
}

// explainTextArgument names the expected file if a command that reads a policy or evidence
// was given a directory, a TOML file in place of a policy, or another file in place of
// evidence.
//
// Like the other explain methods in this file, it returns an improved error, or nil if it
// does not recognize the mistake.
func (c Command) explainTextArgument(err error) error {
	want := textArguments[c.Path]
	// Skip commands that read neither a policy nor evidence, and errors that have advice.
	if want != policyArgument && want != evidenceArgument || len(c.Args) == 0 || len(failure.Advice(err)) > 0 {
		return nil
	}
	file := c.Args[0]
	isWrongTextFile := want == policyArgument && strings.HasSuffix(file, ".toml") ||
		want == evidenceArgument && errors.Is(err, verify.ErrNotBundle) && !strings.HasSuffix(file, evidenceSuffix)
	if !isDir(file) && !isWrongTextFile {
		return nil
	}
	return failure.Advise(err, "%s", want.advice)
}

const evidenceSuffix = ".evidence.json"

// explainMissingFile recognizes a relative path with an extension that does not exist, and
// names the directory to which it is relative.
func (c Command) explainMissingFile(err error) error {
	missing, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(missing, fs.ErrNotExist) || filepath.IsAbs(missing.Path) {
		return nil
	}
	// An argument without an extension may be a mistyped release or package, which has its
	// own advice.
	if filepath.Ext(missing.Path) == "" {
		return nil
	}
	dir, dirErr := os.Getwd()
	if dirErr != nil {
		return failure.Advise(err, "check the name %s, and whether the current directory still exists", missing.Path)
	}
	return failure.Advise(err, "check the name %s; it is relative to the current directory, %s", missing.Path, dir)
}

// explainKey recognizes a certificate, or the key of another role, in place of the required key.
func (c Command) explainKey(err error) error {
	switch {
	case c.Key == "":
		return nil
	// A certificate is usually readable by everybody, so it fails the check of the key
	// file's mode.
	case errors.Is(err, config.ErrExposed) && startsWith(c.Key, "-----BEGIN PGP PUBLIC KEY"):
		err = replaceMessage(err, "%s is an OpenPGP certificate, not your key", c.Key)
		return failure.Advise(err, "pass --key with the .pem file that reprosign init, join or keygen created for you")
	case reason.OfError(err) == bus.CodeWrongKey:
		return failure.Advise(err, "%s is not this publisher's key in the policy, and the admins may have replaced it; "+
			"pass --key with the publisher's newest key, usually the file private/publisher/publisher.pem", c.Key)
	}
	return nil
}

// explainRequest recognizes an invitation that was passed in place of a request to join.
func (c Command) explainRequest(err error) error {
	if !errors.Is(err, policydiff.ErrNotRequest) {
		return nil
	}
	for _, file := range c.splitLine() {
		if !isRegular(file) { // a pipe cannot be read twice
			continue
		}
		if role := setup.InvitedRole(file); role != "" {
			return failure.Advise(replaceMessage(err, "%s is an invitation, not a request to join", file), "%s; pass that file", joinAdvice(file, role))
		}
	}
	return nil
}

func joinAdvice(invitation, role string) string {
	return fmt.Sprintf("the new party runs `reprosign join %s --role %s --name NAME`, and sends you the request that this writes",
		words.Shell(filepath.Base(invitation)), role)
}

// explainDamagedDocument recognizes a damaged proposal file. Some commands accept either a
// proposal to sign or the subject of a new proposal. They mistake a damaged proposal for a
// subject, and then demand the flags that only the first admin passes.
func (c Command) explainDamagedDocument(err error) error {
	takesEither := slices.Contains([]string{"reprosign approve", "reprosign index exempt", "reprosign withdraw lift"}, c.Path)
	// With --reason, the user does mean to make a new proposal.
	if !takesEither || c.Flags["reason"] != "" || len(c.Args) == 0 {
		return nil
	}
	if _, recognizeErr := statement.Recognize(c.Args[0]); errors.Is(recognizeErr, userfile.ErrDamaged) {
		return replaceMessage(err, "%v", recognizeErr)
	}
	return nil
}

// explainDocument recognizes a first argument that reprosign has written for another command or flag.
func (c Command) explainDocument(err error) error {
	readsApproval := c.Path == "reprosign sign"
	readsPolicy := c.Path == "reprosign policy edit" || textArguments[c.Path] == policyArgument
	// Skip other commands, an argument that is no regular file, and errors that have advice.
	if !readsApproval && !readsPolicy || len(c.Args) == 0 || !isRegular(c.Args[0]) || len(failure.Advice(err)) > 0 {
		return nil
	}
	file := c.Args[0]
	if request, ok := readRequest(file); ok {
		return failure.Advise(replaceMessage(err, "%s is the request of %s to join", file, words.Plain(request.Party())),
			"to add this party to the policy, run `reprosign policy edit --add %s --key KEY`", words.Shell(file))
	}
	if role := setup.InvitedRole(file); role != "" {
		return failure.Advise(replaceMessage(err, "%s is an invitation", file), "%s; pass that file to reprosign policy edit --add", joinAdvice(file, role))
	}
	kind, recognizeErr := statement.Recognize(file)
	recognized := recognizeErr == nil
	switch {
	case !recognized:
		return nil
	case readsApproval && kind != statement.ApprovalDocument:
		err = replaceMessage(err, "%s is for the admins to sign, but it is not an approval of a file or a tag", file)
	case readsPolicy && kind != statement.PolicyDocument:
		err = replaceMessage(err, "%s is for the admins or approvers to sign, but it is not a policy", file)
	default:
		return nil
	}
	return failure.Advise(err, "to add your signature, run `reprosign countersign %s --key KEY`", words.Shell(file))
}

func readRequest(file string) (request policydiff.JoinRequest, ok bool) {
	request, err := policydiff.ReadJoinRequest(file)
	return request, err == nil
}

// explainPublish recognizes a directory, a wrong name or another file that was passed to
// publish in place of a package.
func (c Command) explainPublish(err error) error {
	given, ok := errors.AsType[*publish.NotPackageError](err)
	switch {
	case !ok:
		return nil
	// A name that is not among the arguments came from --remove, and need not exist.
	case !slices.Contains(c.Args, given.File):
		return failure.Advise(err, "--remove takes the name of a package's file in the repository, such as hello_1.0_amd64.deb")
	case isDir(filepath.Join(given.File, "main")): // This is the pool of aptly or reprepro.
		return failure.Advise(err, "name the packages below this directory, for example %s/*/*/*/*.deb", words.Shell(filepath.Clean(given.File)))
	case isDir(given.File):
		return failure.Advise(err, "name the packages in this directory, for example %s", given.PatternsIn(given.File))
	case !osfile.NameExists(given.File):
		return failure.Advise(err, "no file has the name %s; check the name and the current directory", given.File)
	}
	return failure.Advise(err, "name only the packages, without evidence or signatures, for example %s", given.PatternsIn(filepath.Dir(given.File)))
}

// explainVerify recognizes a directory without --dir, and arguments in the wrong order.
func (c Command) explainVerify(err error) error {
	switch {
	case c.Path != "reprosign verify":
		return nil
	case len(c.Args) == 1 && isDir(c.Args[0]) && errors.Is(err, verify.ErrNoEvidence):
		err = replaceMessage(err, "%s is a directory", c.Args[0])
		return failure.Advise(err, "to verify all its files, run: reprosign verify --dir %s", words.Shell(c.Args[0]))
	case len(c.Args) == 2 && strings.HasSuffix(c.Args[0], evidenceSuffix) && errors.Is(err, verify.ErrNotBundle):
		err = replaceMessage(err, "nothing was verified: the file comes first, and then its evidence")
		return failure.Advise(err, "run: reprosign verify %s %s", words.Shell(c.Args[1]), words.Shell(c.Args[0]))
	}
	return nil
}

// explainRestore recognizes a file that is not a backup, so that the user does not search
// for a key to decrypt it.
func (c Command) explainRestore(err error) error {
	if c.Path != "reprosign restore" || len(c.Args) == 0 || !errors.Is(err, backup.ErrNoIdentity) {
		return nil
	}
	file := c.Args[0]
	if !isRegular(file) || startsWith(file, "age-encryption.org/") || startsWith(file, "-----BEGIN AGE") {
		return nil
	}
	return failure.Advise(replaceMessage(err, "%s is not a backup", file), "name the file that reprosign backup wrote")
}

func isRegular(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular()
}

func isDir(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.IsDir()
}

// binaryProbe is the number of bytes at the start of a file that isBinary searches for a
// NUL byte.
const binaryProbe = 4096

// isBinary reports whether file is a regular file with a NUL byte near its start. It
// decodes UTF-16 first, so that such text does not count as binary.
func isBinary(file string) bool {
	start := savedtext.Decode(readStart(file, binaryProbe))
	return bytes.IndexByte(start, 0) >= 0
}

func startsWith(file, text string) bool { return string(readStart(file, len(text))) == text }

// readStart returns up to the first n bytes of file. It returns nil if file is not a
// regular file or cannot be opened.
func readStart(file string, n int) []byte {
	if !isRegular(file) {
		return nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, int64(n))) // the command itself reports a file that cannot be read
	return start
}
