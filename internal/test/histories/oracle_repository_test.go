package histories_test

import (
	"cmp"
	"slices"
)

// need is a package name as requested by the machines of one architecture.
type need struct{ name, machine string }

// offers maps each need to the file that a machine would install for it.
type offers map[need]file

func (f file) meets(n need) bool {
	return f.name == n.name && (f.architecture == n.machine || f.architecture == allArchitectures)
}

// plainRepository models a repository without a signer, which accepts every command of its
// publisher.
type plainRepository struct {
	machines []string
	listed   []file
	keep     int
}

func (r plainRepository) needsMetBy(files ...file) []need {
	var needs []need
	for _, f := range files {
		for _, machine := range r.machines {
			if n := (need{f.name, machine}); f.meets(n) {
				needs = append(needs, n)
			}
		}
	}
	return needs
}

// offers returns, for each need, the highest listed version that meets it.
func (r plainRepository) offers() offers {
	chosen := offers{}
	for _, f := range r.listed {
		for _, n := range r.needsMetBy(f) {
			if chosen[n].version.isBelow(f.version) {
				chosen[n] = f
			}
		}
	}
	return chosen
}

// after returns the repository after a publish command.
func (r plainRepository) after(add, remove []file, keep int) plainRepository {
	r.keep = cmp.Or(keep, r.keep, 1)
	r.listed = union(without(r.listed, remove), add)
	r.listed = filter(r.listed, r.keeps)
	return r
}

// keeps reports whether f is among the newest versions for some machine or, if r keeps several
// versions, the newest of its major version.
func (r plainRepository) keeps(f file) bool {
	return slices.ContainsFunc(r.needsMetBy(f), func(n need) bool {
		newer := filter(r.listed, func(other file) bool { return other.meets(n) && f.version.isBelow(other.version) })
		hasSuccessor := slices.ContainsFunc(newer, func(other file) bool { return other.version.hasMajorOf(f.version) })
		return len(newer) < r.keep || r.keep > 1 && !hasSuccessor
	})
}

// filesAbove returns the listed files that some machine would prefer to one of these files.
func (r plainRepository) filesAbove(files ...file) []file {
	return filter(r.listed, func(other file) bool {
		return slices.ContainsFunc(files, func(f file) bool {
			return f.version.isBelow(other.version) && slices.ContainsFunc(r.needsMetBy(f), other.meets)
		})
	})
}

// offersLostIn returns the offers of r for the needs that next does not meet.
func (r plainRepository) offersLostIn(next plainRepository) offers {
	lost := r.offers()
	for n := range next.offers() {
		delete(lost, n)
	}
	return lost
}
