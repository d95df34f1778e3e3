package goreleaser

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// table merges the plans into one function. It has a row for each call, and a column for each parameter.
type table struct {
	t       *translator
	plans   []*plan
	columns []column
}

type column struct {
	name   string
	values map[*plan]string
}

func newTable(t *translator, plans []*plan) *table {
	tb := &table{t: t, plans: plans}
	add := func(name string, of func(*plan) string) {
		c := column{name, map[*plan]string{}}
		for _, p := range plans {
			c.values[p] = of(p)
		}
		tb.columns = append(tb.columns, c)
	}
	add("os", func(p *plan) string { return p.os })
	add("arch", func(p *plan) string { return p.arch })
	if slices.ContainsFunc(plans, func(p *plan) bool { return p.explicitVariant() != "" }) {
		add("variant", (*plan).explicitVariant)
	}
	return tb
}

// step is a block that some targets have in the same place, with the words of each.
type step struct {
	lines []string
	words map[*plan][]string
}

// steps returns those of all targets, in an order that keeps that of each.
func (tb *table) steps() []step {
	var all []step
	for stage := range packaging + 1 {
		var places [][]step
		for _, p := range tb.plans {
			for i, b := range p.stages[stage] {
				if i == len(places) {
					places = append(places, nil)
				}
				at := slices.IndexFunc(places[i], func(s step) bool { return slices.Equal(s.lines, b.lines) })
				if at < 0 {
					at = len(places[i])
					places[i] = append(places[i], step{b.lines, map[*plan][]string{}})
				}
				places[i][at].words[p] = b.words
			}
		}
		all = append(all, slices.Concat(places...)...)
	}
	return slices.DeleteFunc(all, func(s step) bool { return s.lines == nil })
}

func (tb *table) body() []string {
	var lines []string
	open := ""
	for _, s := range tb.steps() {
		b := tb.merge(s)
		condition := tb.condition(s)
		switch condition {
		case "":
			lines = append(lines, tb.t.render(b, "  "))
		case open:
			lines = slices.Insert(lines, len(lines)-1, tb.t.render(b, "    "))
		default:
			lines = append(lines, "  "+condition, tb.t.render(b, "    "), "  esac")
		}
		open = condition
	}
	return lines
}

// condition begins a case statement for exactly the targets of a step. It is empty if all have it.
func (tb *table) condition(s step) string {
	if len(s.words) == len(tb.plans) {
		return ""
	}
	for n := 1; ; n++ { // three parts tell all targets apart
		keys := map[bool]map[string]bool{true: {}, false: {}}
		exact := true
		for _, p := range tb.plans {
			_, has := s.words[p]
			key := strings.Join([]string{p.os, p.arch, p.explicitVariant()}[:n], "/")
			keys[has][key] = true
			exact = exact && !keys[!has][key]
		}
		if exact {
			return "case " + strings.Join([]string{"$os", "$arch", "$variant"}[:n], "/") + " in " + strings.Join(slices.Sorted(maps.Keys(keys[true])), " | ") + ")"
		}
	}
}

func (tb *table) merge(s step) block {
	var byWord []map[*plan]string
	for p, words := range s.words {
		for i, word := range words {
			if i == len(byWord) {
				byWord = append(byWord, map[*plan]string{})
			}
			byWord[i][p] = word
		}
	}
	b := block{lines: s.lines}
	for _, values := range byWord {
		b.words = append(b.words, tb.generalize(values))
	}
	return b
}

var token = regexp.MustCompile(`(?s)[A-Za-z0-9]+|.`)

// generalize returns one word that has each target's value: their common ends, around a parameter.
func (tb *table) generalize(values map[*plan]string) string {
	distinct := slices.Compact(slices.Sorted(maps.Values(values)))
	if len(distinct) == 1 || !tb.t.spend(len(tb.columns)*len(tb.plans)) {
		return distinct[0]
	}
	first := token.FindAllString(distinct[0], -1)
	head := len(first)
	tail := len(first)
	shortest := len(first)
	for _, value := range distinct[1:] {
		other := token.FindAllString(value, -1)
		shortest = min(shortest, len(other))
		head = countWhile(min(head, shortest), func(i int) bool { return first[i] == other[i] })
		tail = countWhile(min(tail, shortest), func(i int) bool { return first[len(first)-1-i] == other[len(other)-1-i] })
	}
	prefix := strings.Join(first[:head], "")
	suffix := strings.Join(first[len(first)-min(tail, shortest-head):], "")
	for p, value := range values {
		values[p] = value[len(prefix) : len(value)-len(suffix)]
	}
	return prefix + tb.parameterFor(values) + suffix
}

func countWhile(limit int, holds func(int) bool) int {
	n := 0
	for n < limit && holds(n) {
		n++
	}
	return n
}

// parameterFor returns placeholders that have the values. It adds a column only if the others do not give them.
func (tb *table) parameterFor(values map[*plan]string) string {
	every := func(holds func(p *plan, value string) bool) bool {
		for p, value := range values {
			if !holds(p, value) {
				return false
			}
		}
		return true
	}
	ref := func(name string) string { return tb.t.placeholder(name, "") }
	for _, c := range tb.columns {
		if every(func(p *plan, value string) bool { return value == c.values[p] }) {
			return ref(c.name)
		}
	}
	for _, separator := range []string{"_", "-"} {
		if every(func(p *plan, value string) bool { return value == p.os+separator+p.arch }) {
			return ref("os") + separator + ref("arch")
		}
	}
	if every(func(p *plan, value string) bool { return value == p.arch+p.explicitVariant() }) {
		return ref("arch") + ref("variant")
	}
	stem := "label"
	if every(func(_ *plan, value string) bool { _, ok := archivers[value]; return ok }) {
		stem = "format"
	}
	c := column{tb.t.freeName(stem), values}
	tb.columns = append(tb.columns, c)
	return ref(c.name)
}

func (tb *table) parameters() string {
	var all []string
	for i, c := range tb.columns {
		if i < 9 {
			all = append(all, fmt.Sprintf("%s=$%d", c.name, i+1))
		} else {
			all = append(all, fmt.Sprintf("%s=${%d}", c.name, i+1))
		}
	}
	return strings.Join(all, " ")
}

func (tb *table) rows() []string {
	var rows []string
	for _, p := range tb.plans {
		var args []string
		for _, c := range tb.columns {
			// The function sets $exe only after it is called.
			args = append(args, strings.ReplaceAll(c.values[p], tb.t.placeholder("exe", ""), p.ending()))
		}
		for args[len(args)-1] == "" {
			args = args[:len(args)-1]
		}
		var b block
		b.add("release", args...)
		rows = append(rows, tb.t.render(b, ""))
	}
	return rows
}
