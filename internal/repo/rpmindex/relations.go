package rpmindex

import "strings"

// Relations returns the dependencies of one of the [RelationKinds] in l, without their
// flag IsPre. Each version has an epoch. l must have the form that [Package.Lines] writes.
func (l Lines) Relations(kind string) []Relation {
	var relations []Relation
	for entry := range strings.SplitSeq(enclosed(l[0], "<rpm:"+kind+">", "</rpm:"+kind+">"), "<rpm:entry") {
		attribute := func(name string) string { return unescaper.Replace(enclosed(entry, " "+name+`="`, `"`)) }
		r := Relation{Name: attribute("name"), Comparison: attribute("flags")}
		if r.Comparison != "" {
			r.Version = strings.TrimSuffix(attribute("epoch")+":"+attribute("ver")+"-"+attribute("rel"), "-")
		}
		if r.Name != "" {
			relations = append(relations, r)
		}
	}
	return relations
}

// PrimaryFiles returns the paths in the primary list, on which other packages may depend.
func (l Lines) PrimaryFiles() []string {
	var paths []string
	for _, element := range strings.Split(l[0], "<file")[1:] {
		paths = append(paths, unescaper.Replace(enclosed(element, ">", "<")))
	}
	return paths
}

// enclosed returns the text between the first occurrence of start and the next occurrence
// of end, or "" if there is no start.
func enclosed(text, start, end string) string {
	_, rest, _ := strings.Cut(text, start)
	inside, _, _ := strings.Cut(rest, end)
	return inside
}
