package lockfile

import (
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
)

// maxIndexes bounds the indexes that a file of requirements names.
const maxIndexes = 8

const (
	adviceUseHashes   = "write the file with pip-compile --generate-hashes --allow-unsafe"
	adviceOmitProject = "remove the line, as uv export --no-emit-workspace does, and install the project itself in the command"
)

var (
	comment = regexp.MustCompile(`(?:\A|\s)#.*`)
	// exactRequirement is a name, its extras, one version and a marker.
	exactRequirement = regexp.MustCompile(`\A([A-Za-z0-9][\w.-]*)\s*(?:\[[^\]]*\])?\s*===?\s*([\w.+!-]+)\s*(?:;\s*(.*))?\z`)
	// fileRequirement is the path of a wheel or an sdist, its extras and a marker.
	fileRequirement = regexp.MustCompile(`\A([^\s;]+\.(?:whl|tar\.(?:gz|bz2|xz)|tgz|zip))(?:\[[^\]]*\])?\s*(?:;.*)?\z`)
	// longerHash is a value of --hash that pip accepts besides SHA-256.
	longerHash = regexp.MustCompile(`\Asha(?:384:[[:xdigit:]]{96}|512:[[:xdigit:]]{128})\z`)
	// firstOption matches the start of the options after a requirement. option matches one
	// option with its value.
	firstOption = regexp.MustCompile(`(?:\A|\s)-`)
	option      = regexp.MustCompile(`\A\s*(--[a-z-]+|-[A-Za-z])(?:=|\s*)([^\s-]\S*)?`)
)

// logicalLines yields the nonblank lines of a requirements file without comments, and joins
// a line that ends in a backslash to the next. Each comes with the place of its first line.
func (t *text) logicalLines() iter.Seq2[Place, string] {
	return func(yield func(Place, string) bool) {
		var joined strings.Builder
		at := Place{t.name, 1}
		n := 0
		// The extra line feeds end a continuation in the last line.
		for line := range strings.Lines(string(t.data) + "\n\n") {
			n++
			line, continued := strings.CutSuffix(comment.ReplaceAllString(strings.TrimRight(line, "\r\n"), ""), `\`)
			joined.WriteString(line)
			if continued {
				continue
			}
			if whole := strings.TrimSpace(joined.String()); whole != "" && !yield(at, whole) {
				return
			}
			joined.Reset()
			at.Line = n + 1
		}
	}
}

// requirementsReader adds the packages of one pip requirements file to a [Set]. A package
// to download must have an exact version and a SHA-256.
type requirementsReader struct {
	*Set

	indexes []string // the main one first
}

func (s *Set) readRequirements(t *text) error {
	r := requirementsReader{s, []string{pythonIndex}}
	before := len(s.python)
	for at, line := range t.logicalLines() {
		if err := r.readLine(at, line); err != nil {
			return err
		}
	}
	// Index options apply to the whole file, wherever they appear.
	for i := before; i < len(s.python); i++ {
		s.python[i].indexes = r.indexes
	}
	return nil
}

// readLine reads a logical line, which has a requirement, options, or both.
func (r *requirementsReader) readLine(at Place, line string) error {
	p := PythonPackage{Place: at}
	requirement := firstOption.Split(line, 2)[0]
	for rest := line[len(requirement):]; rest != ""; {
		m := option.FindStringSubmatch(rest)
		if m == nil {
			return at.refuse("expected an option such as --hash; %s", adviceUseHashes)
		}
		if err := r.readOption(&p, m[1], strings.Trim(m[2], `"'`)); err != nil {
			return err
		}
		rest = rest[len(m[0]):]
	}
	exact := exactRequirement.FindStringSubmatch(strings.TrimSpace(requirement))
	file := fileRequirement.FindStringSubmatch(strings.TrimSpace(requirement))
	switch {
	case requirement == "" && (p.digests != nil || p.otherHash):
		return at.refuse("--hash belongs to no requirement; end the line before it with a backslash")
	case requirement == "":
		return nil
	case exact == nil && file != nil && at.isCommitted(file[1]):
		// A wheel or sdist in the repository needs no download.
		return nil
	case exact == nil && file == nil && requirement[0] == '.':
		return at.refuse("a requirement is a local directory; %s", adviceOmitProject)
	case exact == nil && strings.ContainsAny(requirement, "@/"):
		return at.refuse("a requirement comes from Git, a URL or a local path; %s", adviceUsePublished)
	case exact == nil || !namePattern().MatchString(exact[1]) || !versionPattern().MatchString(exact[2]):
		return at.refuse("%s is not NAME==VERSION; %s", quote(requirement), adviceUseHashes)
	case p.digests == nil && p.otherHash:
		return at.refuse("%s has no --hash with sha256; %s", exact[1], adviceUseHashes)
	case p.digests == nil:
		return at.refuse("%s has no --hash; %s", exact[1], adviceUseHashes)
	}
	if err := r.checkRoom(at); err != nil {
		return err
	}
	p.Name = policy.NormalName(exact[1])
	p.Version = exact[2]
	p.Marker = exact[3]
	r.python = append(r.python, p)
	return nil
}

func (r *requirementsReader) readOption(p *PythonPackage, name, value string) error {
	switch at := p.Place; name {
	case "--hash":
		// Accept such a hash but do not use it, because files are looked up in indexes by
		// SHA-256.
		if longerHash.MatchString(value) {
			p.otherHash = true
			return nil
		}
		hexadecimal, isSHA256 := strings.CutPrefix(value, "sha256:")
		d, ok := parseSHA256(hexadecimal)
		if !ok || !isSHA256 {
			return at.refuse("a --hash is not sha256: with 64 hexadecimal digits; %s", adviceUseHashes)
		}
		p.digests = append(p.digests, d)
	case "-i", "--index-url":
		r.indexes[0] = value
		return entry{place: at, name: "the index", url: joinURL(value, "")}.checkURL()
	case "--extra-index-url":
		r.indexes = append(r.indexes, value)
		if len(r.indexes) > maxIndexes {
			return at.refuse("more than %d indexes; use pylock.toml, which has the URL of each file", maxIndexes)
		}
		return entry{place: at, name: "the index", url: joinURL(value, "")}.checkURL()
	case "-r", "--requirement":
		if !slices.Contains(r.names, path.Join(path.Dir(at.File), value)) {
			return at.refuse("it includes a file that is not in locks; add that file")
		}
	case "-e", "--editable":
		return at.refuse("%s names Git, a URL or a local path; %s", name, adviceOmitProject)
	case "-f", "--find-links":
		return at.refuse("%s names Git, a URL or a local path; remove the line, and pass the option to pip in the command", name)
	}
	return nil // the other options do not add files
}
