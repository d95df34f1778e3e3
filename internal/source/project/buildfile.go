package project

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gomodules"
)

// FileName is the name of the build file: the optional YAML file in a project's directory
// that tells rebuilders how to build it. Without a command in that file, the built-in rules
// apply, which make a source tarball, Python packages or Go programs.
const FileName = ".reprosign.yaml"

// Limits of a build file.
const (
	MaxFile    = 64 << 10 // bytes
	MaxEntries = 128      // entries of a list; inputs are limited by [gitsource.MaxInputs]
)

// buildFile is a parsed build file. Most fields hold the setting of the same name; see
// docs/reference/build-file.md.
type buildFile struct {
	name      string
	tagSuffix string
	packages  []string
	image     string
	command   string
	outputs   []string
	inputs    []Input
	checksums string
	normalize []string
	// The entries of the setting "locks" are split: goLocks are Go's checksum files, and
	// locks are the rest.
	locks, goLocks []string
	// These turn a built-in rule on or off. They are nil if the file does not have them.
	tarball, python, golang *bool
	goOptions               gomodules.Options

	// The setting "history" is true, false or full. history holds the first two values, and
	// is otherwise nil. fullHistory is true for the third.
	history        *bool
	fullHistory    bool
	skipSubmodules []string
	subdirectories map[string]string // project directories, by normalized source name

	// isBlank is true if the file exists, but contains only white space.
	isBlank bool
	// slip is the first mistake that [buildFile.nameText] has found, or nil.
	slip error
}

// Input is a file that the build requires besides the tree.
type Input struct {
	Name   string // its file name in the build, and its name among the recipe's sources
	URL    string
	SHA256 attest.Digest
}

// readBuildFile reads and parses the build file at the top of tree. A missing file is
// treated as one without settings.
func readBuildFile(tree fs.FS) (buildFile, error) {
	data, found, err := readFile(tree, FileName, MaxFile)
	if err != nil {
		return buildFile{}, err
	}
	// Ignoring a misnamed build file would release other files than its author intended.
	for _, other := range []string{".reprosign.yml", "reprosign.yml"} {
		if !found && exists(tree, other) {
			return buildFile{}, fmt.Errorf("the build file is named %s; rename it to %s", other, FileName)
		}
	}
	f, err := parseBuildFile(data)
	if err != nil {
		return buildFile{}, fmt.Errorf("%s: %w", FileName, savedtext.Explain(err, data))
	}
	f.isBlank = found && len(bytes.TrimSpace(savedtext.Decode(data))) == 0
	return f, nil
}

// decodeBuildFile returns the text of a build file. Rebuilders of every version must read
// the same text, so it also refuses the files that 35ac18e54 decodes in another way than
// [savedtext.Normalize].
func decodeBuildFile(data []byte) (string, error) {
	text, err := savedtext.Normalize(data)
	switch {
	case err != nil:
		return "", err
	case !bytes.Equal(text, data) && bytes.ContainsAny(text, "\x01\x02\x03\x04\x05\x06\x07\x08"):
		return "", errors.New("it has a control character; remove it, or save the file as UTF-8 with LF line ends and no byte-order mark")
	case !utf8.Valid(data) && bytes.Contains(text, []byte("\ufffd")):
		return "", errors.New("it has a character that cannot be decoded; save the file as UTF-8")
	}
	return string(text), nil
}

func parseBuildFile(data []byte) (buildFile, error) {
	var f buildFile
	text, err := decodeBuildFile(data)
	if err != nil {
		return f, err
	}
	body, err := parseYAML(text)
	if err != nil || body == nil {
		return f, err
	}
	err = members(f.settings()).read("the file", body)
	switch {
	case err != nil:
	case f.image != "" && f.packages != nil:
		err = errors.New("it has both packages and image; nothing is installed into an image, so keep one of them")
	case f.command != "" && f.outputs == nil:
		err = errors.New("it has a command but no outputs; list the files to release, such as outputs: [dist/*]")
	case f.command == "" && f.outputs != nil:
		err = errors.New("it has outputs but no command that makes them")
	case f.command == "" && f.normalize != nil:
		err = errors.New("it has normalize but no command; the files of the built-in rules do not need it")
	}
	return f, err
}

// settings returns the readers of the settings, by key. They store their values in f.
func (f *buildFile) settings() map[string]reader {
	return map[string]reader{
		"name":            f.nameText("name", &f.name, CheckName),
		"packages":        texts("packages", &f.packages, checkPackage),
		"image":           text(&f.image, policy.CheckImage),
		"command":         text(&f.command, checkCommand),
		"outputs":         texts("outputs", &f.outputs, checkPattern),
		"inputs":          list("inputs", gitsource.MaxInputs, f.readInput),
		"tarball":         boolean(&f.tarball),
		"python":          boolean(&f.python),
		"go":              f.readGo,
		"checksums":       f.nameText("checksums", &f.checksums, checkChecksums),
		"locks":           list("locks", MaxEntries, scalar(f.addLock)),
		"normalize":       texts("normalize", &f.normalize, checkNormalizePattern),
		"history":         f.readHistory,
		"skip_submodules": texts("skip_submodules", &f.skipSubmodules, checkRelative),
		"subdirectories":  f.readSubdirectories,
		"tag_suffix":      text(&f.tagSuffix, checkTagSuffix),
	}
}

func (f *buildFile) readHistory(n ast.Node) error {
	if _, ok := n.(*ast.BoolNode); ok {
		return boolean(&f.history)(n)
	}
	if word, ok := n.(*ast.StringNode); !ok || word.Value != "full" {
		return unexpected(n, "true, false or full")
	}
	f.fullHistory = true
	return nil
}

func (f *buildFile) readInput(n ast.Node) error {
	var in Input
	err := members(map[string]reader{
		"name": f.nameText("name", &in.Name, checkInputName),
		"url":  text(&in.URL, checkInputURL),
		"sha256": scalar(func(s string) (err error) {
			if in.SHA256, err = attest.ParseDigest(strings.ToLower(s)); err != nil {
				return errors.New("expected 64 hexadecimal digits, as sha256sum prints them")
			}
			return nil
		}),
	})(n)
	if err != nil {
		return err
	}
	if in.URL == "" || in.SHA256.IsZero() {
		return errors.New("each input requires url and sha256")
	}
	if in.Name == "" {
		address, _, _ := strings.Cut(in.URL, "?")
		in.Name, _ = url.PathUnescape(path.Base(address)) // empty if it fails
		if checkInputName(in.Name) != nil {
			return errors.New("the URL does not end in a usable file name; add a name")
		}
	}
	if slices.ContainsFunc(f.inputs, func(other Input) bool { return other.Name == in.Name }) {
		return fmt.Errorf("two inputs are named %s; give one of them another name", in.Name)
	}
	f.inputs = append(f.inputs, in)
	return nil
}

func (f *buildFile) readGo(n ast.Node) error {
	if _, ok := n.(*ast.BoolNode); ok {
		return boolean(&f.golang)(n)
	}
	f.golang = new(true)
	checkedLater := func(string) error { return nil }
	err := members(map[string]reader{
		"packages":  texts("packages", &f.goOptions.Packages, checkedLater),
		"platforms": texts("platforms", &f.goOptions.Platforms, checkedLater),
		"toolchain": text(&f.goOptions.Toolchain, checkedLater),
	})(n)
	if err != nil {
		return err
	}
	return f.goOptions.Check()
}

var namePattern = regexp.MustCompile(`\A[A-Za-z0-9][A-Za-z0-9._+-]{0,99}\z`)

// CheckName returns an error unless s is a valid name for a project. Such a name is safe at
// the start of a file name.
func CheckName(s string) error {
	if !namePattern.MatchString(s) {
		return fmt.Errorf("%.100q is not a name: expected a letter or digit, then at most 99 letters, digits and . _ + -", s)
	}
	return nil
}

func checkPackage(s string) error { return apt.CheckPackages([]string{s}) }

func checkCommand(s string) error {
	if strings.ContainsRune(s, 0) {
		return errors.New("it contains a zero byte")
	}
	return nil
}

func checkInputName(s string) error {
	if s == buildenv.SourceName || gitsource.IsPackName(s) {
		return fmt.Errorf("the name %s is reserved", s)
	}
	return CheckName(s)
}

// checkInputURL accepts only https and http URLs. With a file URL, a tree could probe the
// files of the machine that builds it.
func checkInputURL(s string) error {
	if attest.CheckURL(s) != nil || strings.HasPrefix(s, "file:") {
		return errors.New("expected an https or http URL without user, password and fragment")
	}
	return nil
}
