package lockfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

const npmRegistry = "https://registry.npmjs.org/"

// npmName is the pattern of a package's name, with an optional @scope/.
const npmName = `(?:@[\w~-][\w.~-]{0,213}/)?[\w~-][\w.~-]{0,213}`

var (
	npmNamePattern = regexp.MustCompile(`\A` + npmName + `\z`)
	// npmPublicURL matches the URL of a file in the public registry, and captures its path.
	// A lock file that was converted from Yarn's has Yarn's host and a fragment.
	npmPublicURL = regexp.MustCompile(`\Ahttps?://registry\.(?:npmjs\.(?:org|com)|yarnpkg\.com)/(` + npmName + `/-/[\w.+~-]+\.tgz)(?:#\w*)?\z`)
)

// npmPackage is a package that npm would download.
type npmPackage struct {
	entry

	os, cpu npmPlatforms // platforms to install on; set only for an optional package
	// lacksURL is true if the lock file omits the package's URL. lacksManifest is true for
	// a registry package in lockfileVersion 1, which omits the content of package.json. In
	// both cases, npm would query the registry.
	lacksURL, lacksManifest bool
}

// npmRecord is an entry of the lock file's member "packages", or of "dependencies" in
// lockfileVersion 1.
type npmRecord struct {
	place Place
	// key is the member's name: a path such as node_modules/a/node_modules/b, or in version
	// 1 the package's name.
	key                                string
	name, version, resolved, integrity string
	// link marks a symlink to a local directory, bundled a package that ships inside
	// another one, and extraneous a package that nothing depends on.
	link, optional, bundled, extraneous bool
	os, cpu                             npmPlatforms
}

// readNPM adds the packages of a package-lock.json or npm-shrinkwrap.json to s.
func (s *Set) readNPM(t *text) error {
	r := npmReader{t, jsontext.NewDecoder(bytes.NewReader(t.data))}
	var version int
	var packages, dependencies []npmRecord
	err := r.members(func(name string) error {
		switch name {
		case "lockfileVersion":
			return json.UnmarshalDecode(r.json, &version)
		case "packages":
			return r.records(&packages, false)
		case "dependencies":
			return r.records(&dependencies, true)
		}
		return r.json.SkipValue()
	})
	if _, refused := errors.AsType[*Refusal](err); refused {
		return err
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return t.at(int(syntax.ByteOffset)).refuse("invalid JSON: %s; %s", quote(syntax.Err.Error()), adviceLockAgain)
	}
	switch {
	case err != nil:
		return r.place().refuse("a value is missing or has the wrong type; %s", adviceLockAgain)
	case version < 1 || version > 4:
		return Place{t.name, 1}.refuse("lockfileVersion is not 1, 2, 3 or 4; run npm install --package-lock-only --lockfile-version 3")
	case version == 4: // Version 4 adds patches, which are files of the tree and need no download.
		s.needNPM12 = true
	case version == 1:
		packages = dependencies
	}
	for _, record := range packages {
		if err := s.addNPM(record, version == 1); err != nil {
			return err
		}
	}
	return nil
}

// upgraded converts a record of lockfileVersion 1 to the form of later versions. In version
// 1, the member "version" can also hold a path, a URL or an alias. An alias, such as
// npm:lodash@4.17.21, installs a package under another name than its own.
func (r npmRecord) upgraded() npmRecord {
	r.key = "node_modules/" + r.key
	alias, isAlias := strings.CutPrefix(r.version, "npm:")
	dir, isLocal := strings.CutPrefix(r.version, "file:")
	switch at := strings.LastIndexByte(alias, '@'); {
	case isAlias && at > 0:
		r.name = alias[:at]
		r.version = alias[at+1:]
	// A local path without a digest is a directory. With a digest it is a packed file,
	// which the next case treats like a URL.
	case isLocal && r.integrity == "":
		r.link = true
		r.resolved = dir
	case strings.Contains(r.version, ":"):
		r.resolved = r.version
		r.version = ""
	}
	return r
}

// addNPM validates r and adds its package to s, unless it needs no download. version1 tells
// whether r is from lockfileVersion 1.
func (s *Set) addNPM(r npmRecord, version1 bool) error {
	if version1 {
		r = r.upgraded()
	}
	// The package's name follows the last node_modules, unless r.name gives the real name
	// of an alias.
	folders := strings.Split("/"+r.key, "/node_modules/")
	name := cmp.Or(r.name, folders[len(folders)-1])
	file, isFile := strings.CutPrefix(r.resolved, "file:")
	switch {
	case r.link && !r.place.inTree(r.resolved):
		return r.place.refuse("%s is a directory outside the repository; %s", quote(name), adviceUsePublished)
	case r.link || len(folders) == 1: // the project or a workspace
		return nil
	case r.resolved == "" && r.integrity == "" && (r.bundled || r.extraneous): // in another package's file, or not installed
		return nil
	case isFile && r.place.isCommitted(file): // the checkout has it
		return nil
	// The version may be missing only if the record has a URL.
	case !npmNamePattern.MatchString(name), !versionPattern().MatchString(r.version) && (r.version != "" || r.resolved == ""):
		return r.place.refuse("%s is not the name and version of a package; %s", quote(name+"@"+r.version), adviceLockAgain)
	}
	p := npmPackage{entry: entry{place: r.place, name: name, version: r.version}, lacksURL: r.resolved == "", lacksManifest: version1 && r.version != ""}
	p.url = cmp.Or(r.resolved, npmRegistry+name+"/-/"+path.Base(name)+"-"+r.version+".tgz")
	// Normalize the various spellings of a URL in the public registry.
	if m := npmPublicURL.FindStringSubmatch(strings.NewReplacer("%2f", "/", "%2F", "/", "%40", "@").Replace(p.url)); m != nil {
		p.url = npmRegistry + m[1]
	}
	if err := p.checkURL(); err != nil {
		return err
	}
	if err := s.checkRoom(r.place); err != nil {
		return err
	}
	var ok bool
	p.digest, ok = parseIntegrity(r.integrity)
	if !ok {
		return r.place.refuse("%s has no valid integrity; remove node_modules and the lock file, and run npm install", name)
	}
	if r.optional {
		p.os = r.os
		p.cpu = r.cpu
	}
	s.npm = append(s.npm, p)
	return nil
}

// npmReader reads JSON token by token, to keep track of line numbers.
type npmReader struct {
	text *text
	json *jsontext.Decoder
}

func (r npmReader) place() Place { return r.text.at(int(r.json.InputOffset())) }

// members reads a JSON object and calls read with the name of each member. read must
// consume the member's value.
func (r npmReader) members(read func(name string) error) error {
	token, err := r.json.ReadToken()
	if err != nil {
		return err
	}
	if token.Kind() != '{' {
		return errors.New("no object")
	}
	for {
		token, err := r.json.ReadToken()
		if err != nil || token.Kind() == '}' {
			return err
		}
		if err := read(token.String()); err != nil {
			return err
		}
	}
}

// records reads a JSON object and appends its members to list. If nested is true, it also
// appends their "dependencies", recursively.
func (r npmReader) records(list *[]npmRecord, nested bool) error {
	return r.members(func(key string) error {
		n := npmRecord{place: r.place(), key: key}
		if len(*list) > MaxFiles { // one record is the project itself
			return n.place.tooMany()
		}
		fields := map[string]any{
			"name": &n.name, "version": &n.version, "resolved": &n.resolved, "integrity": &n.integrity, "os": &n.os, "cpu": &n.cpu,
			"link": &n.link, "optional": &n.optional, "inBundle": &n.bundled, "bundled": &n.bundled, "extraneous": &n.extraneous,
		}
		err := r.members(func(name string) error {
			switch {
			case nested && name == "dependencies":
				return r.records(list, nested)
			case fields[name] == nil || r.json.PeekKind() == 'f': // npm 6 wrote "resolved": false
				return r.json.SkipValue()
			}
			return json.UnmarshalDecode(r.json, fields[name])
		})
		*list = append(*list, n)
		return err
	})
}

// npmPlatforms is the member os or cpu of a package: names to allow, and names after ! to exclude.
type npmPlatforms []string

// UnmarshalJSON also accepts one name in place of a list.
func (l *npmPlatforms) UnmarshalJSON(data []byte) error {
	if jsontext.Value(data).Kind() == '"' {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	return json.Unmarshal(data, (*[]string)(l))
}

// allow reports whether l permits the platform name. A list that is empty or has only
// exclusions permits all other names.
func (l npmPlatforms) allow(name string) bool {
	allowsSome := slices.ContainsFunc(l, func(s string) bool { return !strings.HasPrefix(s, "!") })
	return !slices.Contains(l, "!"+name) && (!allowsSome || slices.Contains(l, name) || slices.Contains(l, "any"))
}

// npmFor returns the npm packages of s, without the optional packages that npm does not
// install on the given platform.
func (s *Set) npmFor(target platform) []npmPackage {
	return slices.DeleteFunc(slices.Clone(s.npm), func(p npmPackage) bool { return !p.os.allow("linux") || !p.cpu.allow(target.node) })
}

func (r *downloadRun) npmFiles(packages []npmPackage) []file {
	files := make([]file, len(packages))
	for i, p := range packages {
		files[i] = file{p.entry, npmContentPath(p.digest), func(context.Context) (string, error) {
			if m := npmPublicURL.FindStringSubmatch(p.url); m != nil && r.Mirrors.NPM != "" {
				return joinURL(r.Mirrors.NPM, m[1]), nil
			}
			return p.url, nil
		}}
	}
	return files
}
