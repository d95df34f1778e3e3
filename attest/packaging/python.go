package packaging

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Limits on Python packages, in bytes.
const (
	maxZipRead = 24 << 20 // bytes read from a wheel: its directory and two small files
	maxSdist   = 4 << 30  // unpacked
)

// readWheel reads the description of a Python wheel, which is a zip archive. Its top-level
// directory NAME.dist-info has the name and version in the file METADATA, and tags such as
// py3-none-any, which end in the platform, in the file WHEEL.
func readWheel(r io.ReaderAt, size int64) (Description, error) {
	z, err := OpenZip(r, size)
	if err != nil {
		return Description{}, err
	}
	// Read METADATA and WHEEL from the top-level directories NAME.dist-info. files is
	// keyed by these two names.
	files := map[string]headers{}
	for _, f := range z.File {
		dir, name := path.Split(f.Name)
		if !strings.HasSuffix(dir, ".dist-info/") || strings.Count(dir, "/") != 1 || name != "METADATA" && name != "WHEEL" {
			continue
		}
		if files[name] != nil {
			return Description{}, fmt.Errorf("it has two files named %s", name)
		}
		content, err := f.Open()
		if err != nil {
			return Description{}, fmt.Errorf("%s: %w", name, err)
		}
		if files[name], err = readHeaders(content); err != nil {
			return Description{}, fmt.Errorf("%s: %w", name, err)
		}
	}
	d, err := projectOf(Wheel, files["METADATA"])
	if err != nil {
		return Description{}, fmt.Errorf("METADATA: %w", err)
	}
	// One wheel can have several tags, but is for one architecture.
	for _, tag := range files["WHEEL"]["tag"] {
		// Some tools write a compressed set of tags here, as in the file name.
		for name := range strings.SplitSeq(tag[strings.LastIndexByte(tag, '-')+1:], ".") {
			platform := platformArchitecture(name)
			if d.Architecture != "" && d.Architecture != platform {
				return Description{}, fmt.Errorf("WHEEL: it is for architectures %.40q and %.40q", d.Architecture, platform)
			}
			d.Architecture = platform
		}
	}
	if d.Architecture == "" {
		return Description{}, errors.New("WHEEL: it has no tag")
	}
	return d, nil
}

// readSdist reads the description of a Python source distribution, a gzip-compressed tar
// archive, from its file PKG-INFO.
func readSdist(r io.ReaderAt, size int64) (Description, error) {
	z, err := decompress.Gzip(io.NewSectionReader(r, 0, size))
	if err != nil {
		return Description{}, err
	}
	var info headers
	err = eachMember(z, maxSdist, func(h *tar.Header, content io.Reader) error {
		// Only the PKG-INFO directly in the top-level directory describes the package.
		if dir, name := path.Split(path.Clean(h.Name)); name != "PKG-INFO" || strings.Count(dir, "/") != 1 {
			return nil
		}
		if info != nil || h.Typeflag != tar.TypeReg {
			return errors.New("it has two files PKG-INFO, or one that is not a regular file")
		}
		var err error
		info, err = readHeaders(content)
		return err
	})
	if err != nil {
		return Description{}, err
	}
	d, err := projectOf(Sdist, info)
	if err != nil {
		return Description{}, fmt.Errorf("PKG-INFO: %w", err)
	}
	return d, nil
}

// headers holds Python package metadata, which has the format of email headers. The keys
// are lower-case field names.
type headers map[string][]string

func readHeaders(r io.Reader) (headers, error) {
	data, err := readDescription(r)
	if err != nil {
		return nil, err
	}
	h := headers{}
	// Like Python's parser, treat a lone CR as a line ending, and stop at the first line
	// that is not a header.
	for line := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))) {
		if line[0] == ' ' || line[0] == '\t' {
			continue // continuation line of a long field
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || strings.ContainsAny(name, " \t") {
			break
		}
		name = strings.ToLower(name)
		h[name] = append(h[name], strings.TrimSpace(value))
	}
	return h, nil
}

// projectOf builds a description from the Name and Version headers, each of which must
// occur exactly once.
func projectOf(kind string, h headers) (Description, error) {
	for _, name := range []string{"name", "version"} {
		if len(h[name]) != 1 {
			return Description{}, fmt.Errorf("it has %d values of %s, not one", len(h[name]), name)
		}
	}
	name, version := h["name"][0], h["version"][0]
	return Description{Kind: kind, Name: name, Version: version, Source: name, SourceVersion: version}, nil
}

// platformTagPattern matches the platform part of a wheel's tag, such as
// manylinux_2_28_x86_64, and captures the architecture at its end.
var platformTagPattern = regexp.MustCompile(`\A(?:linux|manylinux(?:1|2010|2014|_\d+_\d+)|musllinux_\d+_\d+|macosx_\d+_\d+|win)_(\w+)\z`)

// platformArchitecture returns the architecture in a platform tag, or tag itself if it has
// another form, such as "any".
func platformArchitecture(tag string) string {
	if m := platformTagPattern.FindStringSubmatch(tag); m != nil {
		return m[1]
	}
	return tag
}

// matchWheelName reports whether fileName, of the form
// NAME-VERSION[-BUILD]-PYTHON-ABI-PLATFORM.whl, matches d. Installers rely on the file
// name. It also returns an outline of the expected name, for error messages.
func (d Description) matchWheelName(fileName string) (expected string, ok bool) {
	expected = strings.ReplaceAll(normalizeProjectName(d.Name), "-", "_") + "-" + d.Version + "-…-" + d.Architecture + ".whl"
	name, isWheel := strings.CutSuffix(fileName, ".whl")
	parts := strings.Split(name, "-")
	if !isWheel || len(parts) != 5 && len(parts) != 6 {
		return expected, false
	}
	// The last part can list several platforms, separated by dots. Each of them must be
	// for the architecture of d.
	isOtherArchitecture := func(tag string) bool { return platformArchitecture(tag) != d.Architecture }
	return expected, normalizeProjectName(parts[0]) == normalizeProjectName(d.Name) && normalizeProjectVersion(parts[1]) == normalizeProjectVersion(d.Version) &&
		!slices.ContainsFunc(strings.Split(parts[len(parts)-1], "."), isOtherArchitecture)
}

// matchSdistName returns the expected file name of d, and reports whether fileName, of the
// form NAME-VERSION.tar.gz, matches d. Older tools leave hyphens in the name and the
// version, so it tries each hyphen as the separator.
func (d Description) matchSdistName(fileName string) (expected string, ok bool) {
	name, isSdist := strings.CutSuffix(fileName, ".tar.gz")
	for i := range len(name) {
		if name[i] == '-' && normalizeProjectName(name[:i]) == normalizeProjectName(d.Name) && normalizeProjectVersion(name[i+1:]) == normalizeProjectVersion(d.Version) {
			ok = isSdist
		}
	}
	return strings.ReplaceAll(normalizeProjectName(d.Name), "-", "_") + "-" + d.Version + ".tar.gz", ok
}

var nameSeparators = regexp.MustCompile(`[-_.]+`)

// normalizeProjectName returns the normal form of a Python project's name (PEP 503).
func normalizeProjectName(name string) string {
	return strings.ToLower(nameSeparators.ReplaceAllString(name, "-"))
}

// versionPattern matches every valid spelling of a lower-case Python version (PEP 440,
// appendix B). Its groups are the epoch (1), the release (2), the pre-release (3, 4), the
// post-release (5, or 6 and 7), the development release (8, 9) and the local version (10).
var versionPattern = regexp.MustCompile(`\Av?(?:(\d+)!)?(\d+(?:\.\d+)*)` +
	`(?:[-_.]?(alpha|a|beta|b|preview|pre|c|rc)[-_.]?(\d*))?` +
	`(?:-(\d+)|[-_.]?(post|rev|r)[-_.]?(\d*))?` +
	`(?:[-_.]?(dev)[-_.]?(\d*))?` +
	`(?:\+([a-z0-9]+(?:[-_.][a-z0-9]+)*))?\z`)

// normalizeProjectVersion normalizes the spelling of a PEP 440 version, so that versions
// can be tested for equality as strings: v1.0-Alpha becomes 1a0. Leading zeros in the local
// version, after the +, are kept. It returns an invalid version unchanged.
func normalizeProjectVersion(version string) string {
	m := versionPattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(version)))
	if m == nil {
		return version
	}
	var out strings.Builder
	if epoch := normalizeNumber(m[1]); epoch != "0" {
		out.WriteString(epoch + "!")
	}
	release := strings.Split(m[2], ".")
	for i := range release {
		release[i] = normalizeNumber(release[i])
	}
	for len(release) > 1 && release[len(release)-1] == "0" {
		release = release[:len(release)-1]
	}
	out.WriteString(strings.Join(release, "."))
	if m[3] != "" {
		phase := map[string]string{"alpha": "a", "beta": "b", "preview": "rc", "pre": "rc", "c": "rc"}[m[3]]
		if phase == "" {
			phase = m[3]
		}
		out.WriteString(phase + normalizeNumber(m[4]))
	}
	if m[5] != "" || m[6] != "" {
		out.WriteString(".post" + normalizeNumber(m[5]+m[7]))
	}
	if m[8] != "" {
		out.WriteString(".dev" + normalizeNumber(m[9]))
	}
	if m[10] != "" {
		out.WriteString("+" + nameSeparators.ReplaceAllString(m[10], "."))
	}
	return out.String()
}

// normalizeNumber strips leading zeros from digits. It returns "0" for an empty string.
func normalizeNumber(digits string) string {
	digits = strings.TrimLeft(digits, "0")
	if digits == "" {
		return "0"
	}
	return digits
}
