package histories_test

import "slices"

// firstVersion is chosen so that the number soon gains a digit, and so that the numbers
// after a new epoch are lower.
var firstVersion = version{number: 98}

// buildNext returns the files of a source's next release. Half of the releases change their packages.
func (g *generator) buildNext() []file {
	files := g.withArchitectures(g.source)
	next := firstVersion
	if earlier := ofSource(g.built, g.source); len(earlier) > 0 {
		last := earlier[len(earlier)-1].release()
		files = ofRelease(earlier, last)
		next = g.versionAfter(last.version)
	}
	if g.oneIn(2) {
		files = pick(g, g.changeArchitectures, g.changeArchitectures, g.splitOrMerge, g.renameLibrary)(files)
	}
	for i := range files {
		files[i].version = next
	}
	g.built = append(g.built, files...)
	return files
}

func (g *generator) versionAfter(v version) version {
	if v.isCandidate {
		return version{epoch: v.epoch, number: v.number}
	}
	// A tag has no epoch, and docs/spec/coverage.md says that its packages cannot gain an epoch.
	if v.epoch == 0 && !g.fromGit && g.oneIn(8) {
		return version{epoch: 1, number: 1}
	}
	return version{epoch: v.epoch, number: v.number + 1, isCandidate: g.oneIn(4)}
}

// withArchitectures returns the files of one package, which have no version yet.
func (g *generator) withArchitectures(name string) []file {
	var files []file
	for _, architecture := range pick(g, g.format.builds...) {
		files = append(files, file{name: name, architecture: architecture})
	}
	return files
}

func (g *generator) changeArchitectures(files []file) []file {
	name := pick(g, files...).name
	return append(withoutPackages(files, name), g.withArchitectures(name)...)
}

func (g *generator) splitOrMerge(files []file) []file {
	name := g.source + "-doc"
	if merged := withoutPackages(files, name); len(merged) < len(files) {
		return merged
	}
	return append(files, file{name: name, architecture: allArchitectures})
}

func (g *generator) renameLibrary(files []file) []file {
	names := []string{g.source + "-liba", g.source + "-libb", g.source + "-libc"}
	return append(withoutPackages(files, names...), g.withArchitectures(pick(g, names...))...)
}

func withoutPackages(files []file, names ...string) []file {
	return filter(files, func(f file) bool { return !slices.Contains(names, f.name) })
}
