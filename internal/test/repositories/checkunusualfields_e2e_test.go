//go:build e2e

package repositories_test

import (
	"path"
	"slices"
	"strings"
)

// draft is the index entry of the thief's payload while it is being mutated. Its own
// mutations apply to both formats.
type draft struct {
	dice

	fields  []field
	genuine []field  // the entry of a rebuilt package, from which it borrows
	vital   []string // the names of the fields that tell which file is installed
}

// distort applies up to three mutations, chosen at random from changes, and may shuffle the
// fields. With more, a package manager would reject most entries.
func (d *draft) distort(changes ...func()) {
	for range oneOf(d.dice, 0, 1, 1, 1, 2, 2, 3) {
		oneOf(d.dice, changes...)()
	}
	if d.oneIn(3) {
		shuffle(d.dice, d.fields)
	}
}

// valuesOf returns the values of all fields with a name, in any case.
func valuesOf(fields []field, name string) (values []string) {
	for _, f := range fields {
		if strings.EqualFold(strings.TrimSpace(f.name), name) {
			values = append(values, f.value)
		}
	}
	return values
}

// change replaces the value of each field with a name.
func (d *draft) change(name string, to func(value string) string) {
	for i, f := range d.fields {
		if strings.EqualFold(f.name, name) {
			d.fields[i].value = to(f.value)
		}
	}
}

func (d *draft) remove(name string) {
	d.fields = slices.DeleteFunc(d.fields, func(f field) bool { return strings.EqualFold(f.name, name) })
}

func (d *draft) set(name, value string) {
	d.remove(name)
	d.fields = append(d.fields, field{name, value})
}

// duplicateField repeats a field with the genuine value. Parsers differ in which occurrence
// they use.
func (d *draft) duplicateField() {
	name := oneOf(d.dice, d.vital...)
	twin := field{oneOf(d.dice, name, name, d.otherCase(name)), valuesOf(d.genuine, name)[0]}
	at := oneOf(d.dice, 0, 0, len(d.fields))
	d.fields = slices.Insert(d.fields, at, twin)
}

func (d *draft) recaseField() {
	f := &d.fields[d.rolls.IntN(len(d.fields))]
	f.name = d.otherCase(f.name)
}

func (d *draft) otherCase(name string) string {
	return oneOf(d.dice, strings.ToLower(name), strings.ToUpper(name), strings.ToLower(name[:1])+strings.ToUpper(name[1:]))
}

func (d *draft) recaseValue() { d.change(oneOf(d.dice, d.vital...), strings.ToUpper) }

func (d *draft) padValue() {
	d.change(oneOf(d.dice, d.vital...), func(value string) string {
		return oneOf(d.dice, value+" ", value+"\t", value+"\r", " "+value, "\t"+value)
	})
}

// oddPath returns another way to name a file of a repository.
func (d *draft) oddPath(name string) string {
	dir, base := path.Split(name)
	return oneOf(d.dice,
		"./"+name, "/"+name, "pool/../"+name, dir+"/"+base, dir+"a b/"+base, dir+"partial/"+base,
		dir+"."+base, dir+"%41"+base, name+".x", name+"?x", name+"%0a", dir+"file")
}
